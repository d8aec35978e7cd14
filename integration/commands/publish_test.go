package commands

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestPublishedJobsAreStoredByteForByte(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	payload := `{"big":9007199254740993,"object":{},"list":[],"one":1.0,"html":"<&>"}`
	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", "--payload="+payload,
		"--meta=tenantId=42", "--meta=timeoutMs=1500")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	id := strings.TrimSpace(stdout)
	if !regexp.MustCompile(`^job_\d{14}_[0-9a-f]{12}$`).MatchString(id) {
		t.Errorf("stdout is not one id: %q", stdout)
	}
	body := l.Client.LIndex(t.Context(), "dq:ready:{play}", 0).Val()
	want := regexp.MustCompile(`^\{"v":1,"jobId":"` + id + `","jobType":"play\.job","payload":` + regexp.QuoteMeta(payload) +
		`,"meta":\{"tenantId":"42","timeoutMs":1500\},"attempt":1,"createdAt":\d{10},"createdAtUs":\d{16}\}$`)
	if !want.MatchString(body) {
		t.Errorf("the stored envelope is %s, want %s", body, want)
	}
}

func TestPublishCountGivesEachJobAnIDAndDelayIsKept(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	before := l.Now()
	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", "--count=1000", "--delay=1m")
	ids := strings.Fields(stdout)
	if code != 0 || len(ids) != 1000 {
		t.Fatalf("exit code %d, %d ids: %s", code, len(ids), stderr)
	}
	e2e.SameIDs(t, "delayed", l.Contents("play").Delayed, ids)
	after := l.Now()
	first := l.Client.ZRangeWithScores(t.Context(), "dq:delay:{play}", 0, 0).Val()[0]
	if due := time.UnixMilli(int64(first.Score)); due.Before(before.Add(time.Minute).Truncate(time.Millisecond)) || due.After(after.Add(time.Minute)) {
		t.Errorf("the first job is due %s after the command's start and %s after its end, want a minute after a time between them", due.Sub(before), due.Sub(after))
	}
}

func TestPublishChecksAWholeFileBeforeItSendsAnything(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	record := func(id string) string {
		return `{"job":{"v":1,"jobId":"` + id + `","jobType":"play.job","payload":{"n":1.0},"meta":{"crashes":1},"attempt":5,"maxAttempts":5,"createdAt":1,"extra":1},"error":"x","at":1,"reason":"exhausted"}`
	}
	good := []string{
		e2e.Envelope("from-file", "play.job", `{"a":[1.0]}`),
		``,
		`{"jobType":"play.job","payload":{}}`,
		record("from-record"),
	}
	file := filepath.Join(t.TempDir(), "jobs.ndjson")
	write := func(lines ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for name, bad := range map[string]string{
		"no JSON":          `{"jobType":`,
		"no type":          `{"jobId":"x","payload":{}}`,
		"scalar payload":   e2e.Envelope("x", "play.job", "1"),
		"malformed record": `{"job":null,"raw":"eA==","error":"x","at":1,"reason":"malformed"}`,
	} {
		write(append(good, bad)...)
		code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--file="+file)
		if code == 0 || stdout != "" || !strings.Contains(stderr, "line 5") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", name, code, stdout, stderr)
		}
		if h := l.Contents("play"); h.Waiting() != 0 {
			t.Fatalf("%s: %d jobs were sent", name, h.Waiting())
		}
	}

	good[0] = "\ufeff" + good[0] // as some editors write a file
	write(good...)
	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--file="+file)
	ids := strings.Fields(stdout)
	if code != 0 || len(ids) != 3 || ids[0] != "from-file" || !strings.HasPrefix(ids[1], "job_") || ids[2] != "from-record" {
		t.Fatalf("exit code %d, ids %v: %s", code, ids, stderr)
	}
	bodies := l.Client.LRange(t.Context(), "dq:ready:{play}", 0, -1).Val()
	if "\ufeff"+bodies[2] != good[0] {
		t.Errorf("the envelope became %s", bodies[2])
	}
	if !strings.Contains(bodies[0], `"attempt":1`) || !strings.Contains(bodies[0], `"extra":1`) || strings.Contains(bodies[0], "crashes") {
		t.Errorf("the dead letter's job became %s", bodies[0])
	}
}

func TestPublishReadsStdin(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	p := l.Start(e2e.Stock, nil, "publish", "--process=play", "--file=-")
	for i := range 3 {
		fmt.Fprintln(p.Stdin, e2e.Envelope(fmt.Sprintf("line-%d", i), "play.job", "{}"))
	}
	p.Stdin.Close()
	if code := p.Wait(10 * time.Second); code != 0 {
		t.Fatalf("exit code %d: %s", code, p.Stderr.Tail())
	}
	e2e.SameIDs(t, "ready", l.Contents("play").Ready, []string{"line-0", "line-1", "line-2"})
}

func TestPublishToABrokerThatIsDownSaysSo(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Server.Stop()
	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job")
	if code != 69 || stdout != "" || strings.Count(stderr, "\n") != 1 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

// A broker that answers but does nothing is as good as one that is down.
func TestVerbsOnABrokerThatIsBusyEndWith69AndSayWhatItDoes(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	defer l.Server.Busy()()
	for _, args := range [][]string{
		{"publish", "--process=play", "--type=play.job"},
		{"dlq", "ls", "--process=play"},
		{"stats"},
	} {
		if code, _, stderr := l.Run(e2e.Stock, args...); code != 69 || !strings.Contains(stderr, "SCRIPT KILL") {
			t.Errorf("%v: exit code %d, stderr %q", args, code, stderr)
		}
	}
}

func TestStatsCountEveryPlace(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Push("play", "play.job", 0, 3, func(int) string { return "{}" })
	l.Client.LPush(t.Context(), "job:dead:{play}", `{"job":`+e2e.Envelope("d", "play.job", "{}")+`,"error":"x","at":1}`)
	if code, _, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", "--delay=1h", "--count=2"); code != 0 {
		t.Fatal(stderr)
	}
	code, stdout, stderr := l.Run(e2e.Stock, "stats", "-o", "json")
	var stats []struct {
		Process, Transport, Queue string
		Ready, Delayed, Dead, Lag *int64
		InFlight                  *int64 `json:"in_flight"`
	}
	if err := json.Unmarshal([]byte(stdout), &stats); code != 0 || err != nil || len(stats) != 1 {
		t.Fatalf("exit code %d, %v: %s%s", code, err, stdout, stderr)
	}
	s := stats[0]
	if s.Process != "play" || *s.Ready != 3 || *s.Delayed != 2 || *s.Dead != 1 || *s.InFlight != 0 || s.Lag != nil {
		t.Errorf("stats are %s", stdout)
	}
}

func TestDeadLettersAreCountedWhereverTheyAre(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	address := strings.TrimSuffix(l.Server.URL(), "/0")
	l.Configure(strings.NewReplacer("REPLICAS", "1", "REDIS\"}", address+"/0\"}\n  other: {url: \""+address+"/1\"}",
		"queue: play", "queue: play\n    dead_letter: {driver: redis_list, transport: other, max_len: 2, on_full: drop_oldest}").Replace(e2e.PlayConfig) +
		"admin: {listen: \"127.0.0.1:0\"}\n")
	l.Push("play", "play.job", 0, 3, func(int) string { return `{"do":["FAIL"]}` })
	p := l.Start(e2e.Worker, nil, "run", "--all")
	addr := p.AdminAddr()
	e2e.Eventually(t, 10*time.Second, "three jobs are dead", func() bool { return strings.Count(p.Stderr.String(), `"job.dead"`) == 3 })
	_, body := e2e.Get(addr, "/metrics")
	for _, want := range []string{`consumer_queue_dead{process="play"} 2`, `consumer_dead_letter_overflow_total{process="play"} 1`} {
		if !strings.Contains(body, want) {
			t.Errorf("the metrics lack %s:\n%s", want, body)
		}
	}
	code, stdout, stderr := l.Run(e2e.Stock, "stats", "-o", "json")
	if code != 0 || !strings.Contains(stdout, `"dead": 2`) {
		t.Errorf("stats: exit code %d, %s%s", code, stdout, stderr)
	}
	p.Stop(10 * time.Second)
}
