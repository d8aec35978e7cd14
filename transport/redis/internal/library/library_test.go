package library

import (
	"flag"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/sdkgen"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

//go:generate go test -run TestTheLibrariesHaveTheCurrentScripts -update

var update = flag.Bool("update", false, "rewrite the scripts of the libraries")

func TestTheLibrariesHaveTheCurrentScripts(t *testing.T) {
	t.Parallel()
	schedule := sdkgen.Lua(script.Source("schedule"))
	node := map[string]string{"SCHEDULE": schedule, "RECORDS": sdkgen.Lua(RecordsScript())}
	// Redis defines all functions of a script at each call, so the operations that every job needs get their own.
	for _, name := range []string{"add", "start", "finish"} {
		node[strings.ToUpper(name)] = sdkgen.Lua(withOnlyOperation(RecordsScript(), name))
	}
	for path, constants := range map[string]map[string]string{
		"php/src/RedisLayout.php":            {"SCHEDULE": schedule, "QUEUE": sdkgen.Lua(QueueScript())},
		"node/lib/redis-layout.cjs":          node,
		"python/goconsumer/_redis_layout.py": {"SCHEDULE": schedule},
	} {
		sdkgen.File{Path: "../../../../sdk/" + path, Owner: "transport/redis/internal/library", Constants: constants}.Check(t, *update)
	}
}

func withOnlyOperation(source, name string) string {
	return regexp.MustCompile(`(?ms)^function operations\..*?^end\n`).ReplaceAllStringFunc(source, func(definition string) string {
		if strings.HasPrefix(definition, "function operations."+name+"(") {
			return definition
		}
		return ""
	})
}
