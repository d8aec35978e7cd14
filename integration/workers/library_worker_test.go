package workers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func (a *app) testWorker(t *testing.T) {
	t.Run("Results", a.testResults)
	t.Run("HoldOpensTheBreaker", a.testHold)
	t.Run("Reports", a.testReports)
	t.Run("RecordSaysWhyAResultWasNotStored", a.testUnstoredResults)
	t.Run("LogLineIsNotAReply", a.testNoise)
	t.Run("PayloadsStayExact", a.testPayloads)
	t.Run("ListsShowTheCauseOfALongError", a.testLongError)
	if count(a.host, "worker.exited")+count(a.host, "worker.reply_ignored") > 0 {
		t.Error("the worker crashed or broke the protocol")
	}
}

// run publishes a job and returns it once it has finished, or is due in about an hour.
func (a *app) run(t *testing.T, jobType, payload string) (job tracking.Job) {
	t.Helper()
	var created struct{ ID string }
	a.rest(t, "POST", "/jobs", fmt.Sprintf(`{"type":%q,"payload":%s,"meta":{"tenant":"t1"}}`, jobType, payload), &created)
	e2e.Eventually(t, patience, jobType+" has run", func() bool {
		job = tracking.Job{}
		a.rest(t, "GET", "/jobs/"+created.ID+"/wait?timeout_ms=100", "", &job)
		return job.State.Finished() || time.Until(job.RunAt).Round(10*time.Minute) == time.Hour
	})
	return job
}

func (a *app) testResults(t *testing.T) {
	for _, c := range []struct {
		jobType, payload string
		state            tracking.State
		runs             int
		text             string // in the result or the last error
	}{
		{"fields", `{}`, "complete", 1, `"fields",1,"t1"]`},
		{"route.x", `{}`, "complete", 1, "short"},
		{"route.a.x", `{}`, "complete", 1, "long"},
		{"route.a.b", `{}`, "complete", 1, "exact"},
		{"routex", `{}`, "dead", 2, "no handler for job type routex"}, // It waits once for a deploy.
		{"async", `{}`, "complete", 2, "awaited"},
		{"throw", `["Retry"]`, "failed", 1, "chosen"},
		{"throw", `["Defer"]`, "delayed", 1, "chosen"},
		{"throw", `["Fail"]`, "dead", 1, "chosen"},
		{"throw", `["Discard"]`, "discarded", 1, "chosen"},
		{"mapped", `{}`, "discarded", 1, "missing"},
		{"wrapped", `{}`, "dead", 2, ": the inner error"},
		{"date", `{}`, "complete", 1, `"2026-01-02T03:04:05`},
		{"numbers", `{}`, "complete", 1, `[9007199254740993,null,null]`},
		{"echo", `{"id":9007199254740993}`, "complete", 1, `{"id":9007199254740993}`},
		{"echo", `[123456789012345678901234567890]`, "complete", 1, `123456789012345678901234567890`},
		{"echo", `["` + strings.Repeat("世", 100_000) + `"]`, "complete", 1, ""}, // more than a pipe holds
	} {
		job := a.run(t, c.jobType, c.payload)
		if job.State != c.state || len(job.Attempts) != c.runs {
			t.Fatalf("%s %.50s: %s after %+v, want %s after %d runs", c.jobType, c.payload, job.State, job.Attempts, c.state, c.runs)
		}
		contains(t, string(job.Result)+job.Attempts[c.runs-1].Error, c.text)
	}
}

func (a *app) testHold(t *testing.T) {
	var created struct{ ID string }
	a.rest(t, "POST", "/jobs", `{"type":"throw","payload":["Hold"],"meta":{"service":"busy"}}`, &created)
	e2e.Eventually(t, patience, "the breaker is open", func() bool {
		var open struct{ Items []struct{ Key, Cause string } }
		a.rest(t, "GET", "/breakers", "", &open)
		return len(open.Items) == 1 && open.Items[0].Key == "busy" && open.Items[0].Cause == "retry_after"
	})
}

func (a *app) testReports(t *testing.T) {
	logOf := func(job tracking.Job) string {
		var lines json.RawMessage
		a.rest(t, "GET", "/jobs/"+job.ID+"/logs", "", &lines)
		return string(lines)
	}
	job := a.run(t, "report", `{}`)
	contains(t, fmt.Sprintf("%d%% %s", job.Progress.Percent, job.Progress.Data), `25% {"step":"render"}`)
	contains(t, logOf(job), `two\nlines`)

	job = a.run(t, "circular", `{}`)
	if job.State != tracking.StateComplete || job.Attempt != 1 {
		t.Errorf("a job with a circular result is %s after attempt %d", job.State, job.Attempt)
	}
	contains(t, logOf(job), "result dropped")
}

func (a *app) testUnstoredResults(t *testing.T) {
	text := func(size int) string { return `["` + strings.Repeat("x", size) + `"]` }
	for _, c := range []struct{ jobType, payload, cause string }{
		{"echo", text(70_000), "tracking.max_value_size is 65536"},
		{"echo", text(2 << 20), "less than 1 MiB"},
		{"circular", `{}`, "result dropped"},
	} {
		job := a.run(t, c.jobType, c.payload)
		if job.State != tracking.StateComplete || job.Reason != jobrecord.ReasonResultNotStored {
			t.Errorf("%s: the job is %s with the reason %q", c.cause, job.State, job.Reason)
		}
		contains(t, job.Error, c.cause)
	}
}

func (a *app) testNoise(t *testing.T) {
	for _, members := range []string{`{"level":"info"}`, `{}`} {
		job := a.run(t, "noisy", members)
		if job.State != tracking.StateDead || job.Attempt != 2 {
			t.Errorf("the job is %s after attempt %d, want it retried", job.State, job.Attempt)
		}
		contains(t, job.Error, "after the noise")
		e2e.Eventually(t, patience, "four lines per attempt are logged with the job's id", func() bool {
			return strings.Count(a.host.Stderr.String(), `"jobId":"`+job.ID+`","line"`) == 8
		})
	}
}

func (a *app) testPayloads(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{`"`, `\`, "9007199254740993", "-", "\n", "\u2028", "😀", "$1", ","}
	text := func() (s string) {
		for range random.IntN(6) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	var want, got []any
	for range 300 {
		integer := json.Number(fmt.Sprint(int64(random.Uint64()) >> random.IntN(16)))
		want = append(want, text(), map[string]any{text(): integer}, json.Number(fmt.Sprint(1+random.Float64())))
	}
	sent, err := json.Marshal(want)
	testenv.Must(t, err)
	decoder := json.NewDecoder(bytes.NewReader(a.run(t, "echo", string(sent)).Result))
	decoder.UseNumber()
	testenv.Must(t, decoder.Decode(&got))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}

	// Parsers differ in their limits. A job beyond them must fail once, with the reason.
	for _, payload := range []string{`["\ud83d"]`, strings.Repeat("[", 5000) + "9007199254740993" + strings.Repeat("]", 5000)} {
		if job := a.run(t, "route.x", payload); job.Attempt != 1 || (job.State != tracking.StateComplete && !strings.HasPrefix(job.Error, "decode job: ")) {
			t.Errorf("%.20s: %s after attempt %d: %s", payload, job.State, job.Attempt, job.Error)
		}
	}
}

func (a *app) testLongError(t *testing.T) {
	contains(t, a.run(t, "deep", `{}`).Error, "…", ": the cause", "worker"+a.language.Extension)
	for _, command := range []string{"dlq", "jobs"} {
		_, table, stderr := a.lab.Run(e2e.Stock, command, "ls", "--process=play", "--type=deep")
		if contains(t, table+stderr, ": the cause"); strings.Contains(table, "Traceback") || strings.Contains(table, "  at ") {
			t.Errorf("%s ls shows stack frames:\n%s", command, table)
		}
	}
}
