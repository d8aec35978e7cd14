package cli_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

const (
	readyList = "dq:ready:{play}"
	deadList  = "job:dead:{play}"
)

// playOn returns a config whose process play has the given extra keys.
func playOn(server *miniredis.Miniredis, keys string) string {
	return fmt.Sprintf("transports: {redis: {url: \"redis://%s\"}}\nprocesses: {play: {transport: redis, queue: play, %s}}\n", server.Addr(), keys)
}

// expect checks the exit code, and that the output contains each part.
func (r result) expect(t *testing.T, code int, parts ...string) {
	t.Helper()
	output := r.stdout + r.stderr
	if r.code != code || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(output, part) }) {
		t.Errorf("exit code %d, want %d and %q:\n%s", r.code, code, parts, output)
	}
}

func TestPublishRefusesAJobAboveMaxSize(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	config, payload := playOn(server, "max_size: 1KiB"), `["`+strings.Repeat("x", 2000)+`"]`
	file := writeConfig(t, strings.Repeat(`{"jobType":"x"}`+"\n", 300)+`{"jobType":"x","payload":`+payload+"}")
	execute(t, config, "publish", "--process=play", "--file", file).expect(t, 1, "line 301", "max_size of process play is 1024")
	execute(t, config, "publish", "--process=play", "--type=x", "--payload", payload).expect(t, 1, "max_size of process play is 1024")
	if server.Exists(readyList) {
		t.Error("jobs were stored")
	}
}

func TestATooLargeJobIsReplayedAfterRaisingMaxSize(t *testing.T) {
	t.Parallel()
	job := `{"jobId":"big","jobType":"report","payload":["` + strings.Repeat("x", 2000) + `"]}`
	raw, _ := json.Marshal([]byte(job))
	for _, stored := range []string{`"job":` + job, `"job":null,"raw":` + string(raw)} { // the second is the older format
		server := miniredis.RunT(t)
		_, _ = server.Lpush(deadList, `{`+stored+`,"at":1,"reason":"too_large"}`)
		small := playOn(server, "max_size: 1KiB")
		execute(t, small, "dlq", "list", "--process=play").expect(t, 0, "big", "report")
		execute(t, small, "dlq", "replay", "--process=play").expect(t, 1, "skipped 1 dead letter", "max_size")
		execute(t, playOn(server, "max_size: 4KiB"), "dlq", "replay", "--process=play", "--id=big").expect(t, 0, "1 job replayed")
		if ready, _ := server.List(readyList); len(ready) != 1 || server.Exists(deadList) {
			t.Errorf("%d ready jobs, keys %v", len(ready), server.Keys())
		}
	}
}

func TestPublishTakesFlagsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	payload := writeConfig(t, "\ufeff{\"n\": 1.0}\r\n")
	execute(t, playOn(server, "priority: levels"), "publish", "--process=play", "--type=x", "--payload=@"+payload, "--delay=2d", "--priority=High").expect(t, 0)
	delayed, _ := server.SortedSet("dq:delay:{play}")
	if len(delayed) != 1 {
		t.Fatalf("delayed jobs: %v", delayed)
	}
	for body, due := range delayed {
		if !strings.Contains(body, `"payload":{"n": 1.0},"meta":{"priority":"high"`) || time.Until(time.UnixMilli(int64(due))).Round(time.Hour) != 48*time.Hour {
			t.Errorf("stored %s, due at %.0f", body, due)
		}
	}
}

func TestMistakesGetASuggestion(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"dlq ls --process=orders --reason=faild":                 `"faild"; did you mean "failed"?`,
		"dlq ls --proces=orders":                                 "did you mean --process?",
		"dlq replya --process=orders":                            "did you mean replay?",
		"stats --process=ordres":                                 "did you mean orders?",
		"run orders":                                             "--process=orders",
		"publish --delay=5":                                      "30s",
		"publish --process=orders --type=x --payload=order.json": "--payload=@FILE",
	} {
		execute(t, twoProcesses, strings.Fields(line)...).expect(t, cli.ExitUsage, want)
	}
}

func TestJobTextCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const id, unsafe = "a\r\n\x1b[31m\x00\u009b\u202e", "\r\x1b\x00\u009b\u202e"
	quoted, _ := json.Marshal(id)
	job := fmt.Sprintf(`{"jobId":%s,"jobType":%[1]s,"payload":[%[1]s]}`, quoted)
	server := miniredis.RunT(t)
	config := playOn(server, "")
	if got := execute(t, config, "publish", "--process=play", "--file", writeConfig(t, "["+job+"]")); got.stdout != strconv.Quote(id)+"\n" {
		t.Errorf("publish printed %q %s", got.stdout, got.stderr)
	}
	_, _ = server.Lpush(deadList, `{"job":`+job+`,"error":`+string(quoted)+`}`)
	for _, args := range [][]string{{"ls"}, {"ls", "-ojson"}, {"show", id}, {"show", id, "-ojson"}} {
		got := execute(t, config, append([]string{"dlq", "--process=play"}, args...)...)
		got.expect(t, 0, `\u202e`)
		if strings.ContainsAny(got.stdout, unsafe) {
			t.Errorf("%q printed %q", args, got.stdout)
		}
	}
}

func TestRunRefusesAProcessWithoutHandlers(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	_, _ = server.Lpush(readyList, `{"jobType":"x"}`)
	execute(t, playOn(server, ""), "run", "--all").expect(t, cli.ExitConfig, "process play has no handlers")
	if keys := server.Keys(); !slices.Equal(keys, []string{readyList}) {
		t.Errorf("the queue was touched: %v", keys)
	}
}

func TestMissingHandlerCommandsAreWarnings(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		`["php worker.php"]`: "command: [php, worker.php]",
		`[./missing.sh]`:     "was not found or is not executable",
		`[sh, missing.sh]`:   `missing.sh\" was not found`,
	} {
		config := twoProcesses + "  report: {exec: {command: " + command + "}}\n"
		execute(t, config, "config", "check").expect(t, 0, want)
		execute(t, config, "run", "--all", "--give-up-after=1ms").expect(t, cli.ExitUnreachable, want)
	}
}

func TestPublishReportsAnEmptyFile(t *testing.T) {
	t.Parallel()
	execute(t, twoProcesses, "publish", "--process=orders", "--file=-").expect(t, 0, "the file has no jobs")
}
