package commands

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func idsOf(bodies []string) []string {
	ids := make([]string, len(bodies))
	for i, body := range bodies {
		ids[i] = e2e.IDOf(body)
	}
	return ids
}

// mixedDead buries dead letters of four types and returns the ids of one of them
// and the other records, both oldest first.
func mixedDead(l *e2e.Lab, n int) (ids []string, others []string) {
	l.T.Helper()
	record := func(i int) string {
		return e2e.DeadRecord(e2e.Envelope(fmt.Sprintf("dead-%06d", i), fmt.Sprintf("play.t%d", i%7%4), `{"i":9007199254740993}`))
	}
	for i := range n {
		if i%7%4 == 2 {
			ids = append(ids, fmt.Sprintf("dead-%06d", i))
		} else {
			others = append(others, record(i))
		}
	}
	e2e.PushDeadRecords(l, n, record)
	return ids, others
}

func TestDeadLettersOfOneTypeAreReplayedExactlyOnceAlthoughTheReplayIsKilled(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	n := e2e.Sized(7_000, 100_000)
	ids, others := mixedDead(l, n)
	replay := []string{"dlq", "replay", "--process=play", "--type=play.t2", fmt.Sprintf("--rate=%d", len(ids)/4)}

	// place checks that every id is in one place, and in its place.
	place := func() (replayed int) {
		t.Helper()
		ready, dead := idsOf(e2e.RedisList(l, "dq:ready:{play}")), e2e.DeadRecords(l)
		replayed = len(ready)
		if replayed > len(ids) || !slices.Equal(ready, ids[:replayed]) {
			t.Fatalf("%d are ready, not the %d oldest of the type in their order", replayed, replayed)
		}
		var left, stayed []string
		for _, record := range dead {
			if strings.Contains(record, `"jobType":"play.t2"`) {
				left = append(left, e2e.IDOf(record))
			} else {
				stayed = append(stayed, record)
			}
		}
		if !slices.Equal(left, ids[replayed:]) {
			t.Fatalf("%d dead letters of the type are left beside %d ready jobs of %d", len(left), replayed, len(ids))
		}
		if !slices.Equal(stayed, others) {
			t.Fatalf("the dead letters of the other types are not what and where they were: %d of %d", len(stayed), len(others))
		}
		return replayed
	}

	p := l.Start(e2e.Stock, nil, replay...)
	e2e.Eventually(t, 30*time.Second, "half of it is replayed", func() bool {
		return l.Client.LLen(t.Context(), "dq:ready:{play}").Val() >= int64(len(ids)/2) || p.Exited()
	})
	p.Kill()
	first := place()
	if first == len(ids) {
		t.Fatal("the replay was not killed midway")
	}
	start := time.Now()
	code, stdout, stderr := l.Run(e2e.Stock, replay...)
	if want := fmt.Sprintf("%d jobs replayed to play\n", len(ids)-first); code != 0 || stdout != want || strings.Contains(stderr, "consumer:") {
		t.Errorf("exit code %d, stdout %q, want %q, stderr %q", code, stdout, want, stderr)
	}
	if least := time.Duration(len(ids)-first) * 4 * time.Second / time.Duration(len(ids)); time.Since(start) < least-100*time.Millisecond {
		t.Errorf("%d jobs took %s at a quarter of them a second", len(ids)-first, time.Since(start))
	}
	if place() != len(ids) {
		t.Error("not all of the type are ready")
	}
	t.Logf("%d of %d dead letters, killed at %d", len(ids), n, first)
	if body := l.Client.LIndex(t.Context(), "dq:ready:{play}", 0).Val(); !strings.Contains(body, `"payload":{"i":9007199254740993}`) || !strings.Contains(body, `"replayed":1`) {
		t.Errorf("a replayed job is %s", body)
	}
}

func TestPurgeRemovesWhatTheFiltersChooseAndNothingElse(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	ids, others := mixedDead(l, 7_000)
	e2e.PushDeadRecords(l, 2, func(i int) string { return fmt.Sprintf("no record %d", i) })
	others = append(others, "no record 0", "no record 1")
	purge := func(want int, args ...string) string {
		t.Helper()
		code, stdout, stderr := l.Run(e2e.Stock, append([]string{"dlq", "purge", "--process=play"}, args...)...)
		if code != want {
			t.Fatalf("dlq purge %v: exit code %d, want %d: %s%s", args, code, want, stdout, stderr)
		}
		return stdout + stderr
	}
	if text := purge(2); !strings.Contains(text, "--yes") || len(e2e.DeadRecords(l)) != 7_002 {
		t.Errorf("a purge without a filter: %s", text)
	}
	if text := purge(0, "--dry-run"); text != "7002 dead letters of play would be purged\n" {
		t.Errorf("a dry run: %s", text)
	}
	if text := purge(1, "--id=nobody"); !strings.Contains(text, "nobody") {
		t.Errorf("an unknown id: %s", text)
	}
	purge(0, "--id="+ids[0])
	if slices.Contains(idsOf(e2e.DeadRecords(l)), ids[0]) {
		t.Error("the one with the id is still there")
	}

	p := l.Start(e2e.Stock, nil, "dlq", "purge", "--process=play", "--type=*.t2", "--rate=500")
	e2e.Eventually(t, 30*time.Second, "half of it is purged", func() bool {
		return l.Client.LLen(t.Context(), "job:dead:{play}").Val() <= int64(len(others)+len(ids)/2) || p.Exited()
	})
	p.Kill()
	rest := len(e2e.DeadRecords(l)) - len(others)
	if rest <= 0 || rest >= len(ids) {
		t.Fatalf("the purge was not killed midway: %d of %d are left", rest, len(ids))
	}
	if text := purge(0, "--type=*.t2", "--since=2024-01-01T00:00:00Z"); !strings.HasPrefix(text, fmt.Sprintf("%d dead letters of play purged\n", rest)) {
		t.Errorf("the purge of the rest: %s", text)
	}
	if !slices.Equal(e2e.DeadRecords(l), others) {
		t.Error("the others are not what and where they were")
	}
	purge(0, "--limit=10")
	if !slices.Equal(e2e.DeadRecords(l), others[10:]) {
		t.Error("a limited purge did not take the oldest")
	}
	purge(0, "--yes")
	if len(e2e.DeadRecords(l)) != 0 {
		t.Error("something is left")
	}
}

func TestExportIsOneLineAnEntryAndIsPublishedBack(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	const payload = "{\n  \"big\": 9007199254740993,\r\n  \"one\": 1.0, \"text\": \"a  b\\n<\", \"empty\": [ ]\n}"
	const compact = `{"big":9007199254740993,"one":1.0,"text":"a  b\n<","empty":[]}`
	records := []string{
		e2e.DeadRecord(e2e.Envelope("lines", "play.job", payload)),
		`{"job":` + e2e.Envelope("php", "play.job", `[]`) + `,"error":"it failed","at":1720764000}`,
		"not\na record",
		e2e.DeadRecord(e2e.Envelope("plain", "play.other", `{ "spaced": 1 }`)),
	}
	e2e.PushDeadRecords(l, len(records), func(i int) string { return records[i] })

	code, stdout, stderr := l.Run(e2e.Stock, "dlq", "export", "--process=play")
	lines := strings.Split(strings.TrimSuffix(stdout, "\n"), "\n")
	if code != 0 || stderr != "" || len(lines) != len(records) {
		t.Fatalf("exit code %d, %d lines, %s", code, len(lines), stderr)
	}
	if !strings.Contains(lines[0], `"payload":`+compact) || lines[1] != records[1] || lines[3] != records[3] {
		t.Errorf("the lines are\n%s", stdout)
	}
	if !strings.Contains(lines[2], `"raw":"`+base64.StdEncoding.EncodeToString([]byte(records[2]))) {
		t.Errorf("what is no record became %s", lines[2])
	}
	code, stdout, _ = l.Run(e2e.Stock, "dlq", "export", "--process=play", "-o", "json")
	var array []map[string]any
	if err := json.Unmarshal([]byte(stdout), &array); code != 0 || err != nil || len(array) != len(records) {
		t.Errorf("as an array: exit code %d, %v, %d records", code, err, len(array))
	}

	file := filepath.Join(t.TempDir(), "export.ndjson")
	publish := func(text string) (int, string, string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return l.Run(e2e.Stock, "publish", "--process=play", "--file="+file)
	}
	for verb, args := range map[string][]string{"export": {"export", "--reason=failed"}, "replay --stdout": {"replay", "--stdout", "--reason=failed"}} {
		l.Client.Del(t.Context(), "dq:ready:{play}")
		_, stdout, _ = l.Run(e2e.Stock, append([]string{"dlq", "--process=play"}, args...)...)
		if code, ids, stderr := publish(stdout); code != 0 || ids != "lines\nplain\n" {
			t.Errorf("%s is published back with exit code %d, %q, %s", verb, code, ids, stderr)
		}
		ready := e2e.RedisList(l, "dq:ready:{play}")
		if len(ready) != 2 || !strings.Contains(ready[0], `"payload":`+compact) || !strings.Contains(ready[1], `"payload":{ "spaced": 1 }`) {
			t.Errorf("%s: published back: %q", verb, ready)
		}
	}
	if !slices.Equal(e2e.DeadRecords(l), records) {
		t.Error("the dead letters changed")
	}
	if code, _, stderr := l.Run(e2e.Stock, "dlq", "export", "--process=play", "--id=nobody"); code != 1 || !strings.Contains(stderr, "nobody") {
		t.Errorf("an unknown id: exit code %d, %s", code, stderr)
	}
}

func TestDeadLettersOfProcessesThatShareAListStayApart(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	address := strings.TrimSuffix(l.Server.URL(), "/0")
	l.Configure(`
transports: {here: {url: "` + address + `/0"}, there: {url: "` + address + `/1"}}
defaults: {queue: orders, dead_letter: {driver: redis_list, transport: here}}
processes: {near: {transport: here}, far: {transport: there}}
`)
	for _, process := range []string{"near", "far", "gone"} {
		l.Client.LPush(t.Context(), "job:dead:{orders}", `{"job":`+e2e.Envelope("of-"+process, "x", "{}")+`,"error":"x","at":1,"reason":"failed","process":"`+process+`"}`)
	}
	run := func(want string, args ...string) {
		t.Helper()
		if code, stdout, stderr := l.Run(e2e.Stock, args...); code != 0 || !strings.Contains(stdout, want) {
			t.Errorf("%v: exit code %d, want %q: %s%s", args, code, want, stdout, stderr)
		}
	}
	run("1 job replayed to far", "dlq", "replay", "--process=far", "--id=of-far")
	run("1 dead letter of far purged", "dlq", "purge", "--process=far", "--yes") // of a process that the file does not know
	if left := l.Client.LRange(t.Context(), "job:dead:{orders}", 0, -1).Val(); len(left) != 1 || !strings.Contains(left[0], "of-near") {
		t.Errorf("left are %v", left)
	}
	run("0 jobs replayed to far", "dlq", "replay", "--process=far")
	run("1 job replayed to near", "dlq", "replay", "--process=near")
}
