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
	fieldScript  = loadScript("field")
	claimDue     = loadScript("claim_due")
	trimStale    = loadScript("trim_stale")
	checkScript  = loadScript("check")
)

func loadScript(name string) *redis.Script {
	const include = "-- @include field_marks\n"
	return redis.NewScript(strings.Replace(readScript(name), include, readScript("field_marks"), 1))
}

func readScript(name string) string {
	source, err := scriptFiles.ReadFile("lua/" + name + ".lua")
	if err != nil {
		panic(err)
	}
	return string(source)
}
