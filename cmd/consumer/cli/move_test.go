package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
)

// moveConfig has the processes play and next, on two URLs of one server.
func moveConfig(server *miniredis.Miniredis, nextQueue string) string {
	return fmt.Sprintf(`
transports: {one: {url: "redis://%s"}, two: {url: "redis://%[1]s?dial_timeout=20s"}}
processes: {play: {transport: one, queue: play}, next: {transport: two, queue: %s}}
`, server.Addr(), nextQueue)
}

func TestMoveStopsWhenBothURLsNameOneServer(t *testing.T) {
	t.Parallel()
	for delay, count := range map[string]string{"0s": `"ready": 20`, "1h": `"delayed": 20`} {
		config := moveConfig(miniredis.RunT(t), "play")
		execute(t, config, "publish", "--process=play", "--type=x", "--count=20", "--delay", delay).expect(t, 0)
		execute(t, config, "move", "--from=play", "--to=next", "--limit=1000").expect(t, 2, "keep returning")
		execute(t, config, "stats", "-o", "json").expect(t, 0, count)
	}
}

func TestMoveDoesNotMistakeIdenticalJobsForACycle(t *testing.T) {
	t.Parallel()
	config := moveConfig(miniredis.RunT(t), "next")
	file := writeConfig(t, strings.Repeat(`{"jobId":"same","jobType":"x"}`+"\n", 2100))
	execute(t, config, "publish", "--process=play", "--file", file).expect(t, 0)
	execute(t, config, "move", "--from=play", "--to=next").expect(t, 0, "2100 ready")
}

func TestAMovedJobIsRetriedAtItsNewProcess(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	config := moveConfig(server, "next") + "tracking: {transport: one}\n"
	id := strings.TrimSpace(execute(t, config, "publish", "--process=play", "--type=x", "--delay=1h").stdout)
	execute(t, config, "move", "--from=play", "--to=next").expect(t, 0, "1 delayed")
	execute(t, config, "jobs", "ls", "--process=next", "--state=delayed").expect(t, 0, id)
	execute(t, config, "jobs", "retry", id).expect(t, 0)
	if server.Exists(readyList) || !server.Exists("dq:ready:{next}") {
		t.Errorf("the retry is not in the new queue: %q", server.Keys())
	}
}
