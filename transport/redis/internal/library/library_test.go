package library

import (
	"flag"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/sdkgen"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

//go:generate go test -run TestTheLibrariesHaveTheCurrentScripts -update

var update = flag.Bool("update", false, "rewrite the scripts of the libraries")

func TestTheLibrariesHaveTheCurrentScripts(t *testing.T) {
	t.Parallel()
	schedule := sdkgen.Lua(script.Source("schedule"))
	for path, constants := range map[string]map[string]string{
		"php/src/RedisLayout.php":            {"SCHEDULE": schedule, "QUEUE": sdkgen.Lua(QueueScript())},
		"node/lib/redis-layout.cjs":          {"SCHEDULE": schedule, "RECORDS": sdkgen.Lua(RecordsScript())},
		"python/goconsumer/_redis_layout.py": {"SCHEDULE": schedule},
	} {
		sdkgen.File{Path: "../../../../sdk/" + path, Owner: "transport/redis/internal/library", Constants: constants}.Check(t, *update)
	}
}
