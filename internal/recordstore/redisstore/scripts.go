package redisstore

import (
	"embed"
	"strings"

	"github.com/redis/go-redis/v9"
)

//go:embed lua/*.lua
var scriptFiles embed.FS

var (
	commitScript = loadScript("commit")
	insertScript = loadScript("insert")
	fieldScript  = loadScript("field")
	claimDue     = loadScript("claim_due")
	trimStale    = loadScript("trim_stale")
)

func loadScript(name string) *redis.Script {
	source := readScript(name)
	for _, library := range []string{"field_marks", "varint"} {
		source = strings.Replace(source, "-- @include "+library+"\n", readScript(library), 1)
	}
	return redis.NewScript(source)
}

func readScript(name string) string {
	source, err := scriptFiles.ReadFile("lua/" + name + ".lua")
	if err != nil {
		panic(err)
	}
	return string(source)
}
