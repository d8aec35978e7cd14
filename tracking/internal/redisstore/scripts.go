package redisstore

import (
	"embed"

	"github.com/redis/go-redis/v9"
)

//go:embed lua/*.lua
var scriptFiles embed.FS

var (
	commitScript = loadScript("commit")
	claimDue     = loadScript("claim_due")
	takeNumbers  = loadScript("take_numbers")
	trimStale    = loadScript("trim_stale")
	checkScript  = loadScript("check")
)

func loadScript(name string) *redis.Script {
	source, err := scriptFiles.ReadFile("lua/" + name + ".lua")
	if err != nil {
		panic(err)
	}
	return redis.NewScript(string(source))
}
