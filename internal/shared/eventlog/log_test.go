package eventlog_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/eventlog"
)

// logged runs events through a listener and returns the lines.
func logged(t *testing.T, logSuccess func(string) bool, events ...core.Event) []map[string]any {
	t.Helper()
	var out bytes.Buffer
	listen := eventlog.Listener(slog.New(slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})), logSuccess)
	for _, e := range events {
		e.Process, e.Transport, e.Queue = "p", "redis", "orders"
		listen(&e)
	}
	var lines []map[string]any
	for line := range strings.Lines(out.String()) {
		var fields map[string]any
		if err := json.Unmarshal([]byte(line), &fields); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		delete(fields, "time")
		lines = append(lines, fields)
	}
	return lines
}

func TestEachOutcomeIsALineWithItsLevelAndFields(t *testing.T) {
	t.Parallel()
	job := &core.Job{ID: "job_1", Type: "order.paid", Attempt: 2, Payload: json.RawMessage(`{"card":"hush-hush"}`)}
	cases := map[string]struct {
		event core.Event
		want  string
	}{
		"success": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeSuccess, Cost: 1500 * time.Microsecond},
			`{"level":"DEBUG","msg":"job.done","outcome":"success","cost_ms":1.5}`},
		"retry": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeRequeued, Next: 3, Delay: time.Second, ErrText: "later"},
			`{"level":"WARN","msg":"job.retry","outcome":"requeued","cost_ms":0,"next_attempt":3,"delay_ms":1000,"error":"later"}`},
		"release": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeRequeued, Reason: jobrun.ReasonReleased, Next: 3, Delay: time.Second},
			`{"level":"INFO","msg":"job.released","outcome":"requeued","cost_ms":0,"next_attempt":3,"delay_ms":1000,"reason":"released"}`},
		"defer": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeDeferred, Next: 2, Delay: time.Second},
			`{"level":"INFO","msg":"job.deferred","outcome":"deferred","cost_ms":0,"next_attempt":2,"delay_ms":1000}`},
		"dead": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeDead, Reason: "failed", ErrText: "dial redis://:hush-hush@h:1"},
			`{"level":"ERROR","msg":"job.dead","outcome":"dead","cost_ms":0,"reason":"failed","error":"dial redis://:***@h:1"}`},
		"expired": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeDiscarded, Reason: "expired"},
			`{"level":"INFO","msg":"job.discarded","outcome":"discarded","cost_ms":0,"reason":"expired"}`},
		"released": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeReleased, Cost: time.Millisecond},
			`{"level":"INFO","msg":"job.released","outcome":"released","cost_ms":1}`},
		"released before its start": {core.Event{Kind: eventkind.Finished, Job: job, Outcome: core.OutcomeReleased},
			`{"level":"DEBUG","msg":"job.released","outcome":"released","cost_ms":0}`},
		"timeout": {core.Event{Kind: eventkind.TimedOut, Job: job, Err: errors.New("timed out after 2s")},
			`{"level":"WARN","msg":"job.timeout","error":"timed out after 2s"}`},
		"stuck": {core.Event{Kind: eventkind.Stuck, Job: job, Stack: []byte("goroutine 7")},
			`{"level":"ERROR","msg":"job.stuck","stack":"goroutine 7"}`},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want := map[string]any{
				"process": "p", "transport": "redis", "queue": "orders",
				"jobId": "job_1", "jobType": "order.paid", "attempt": 2.0,
			}
			if err := json.Unmarshal([]byte(c.want), &want); err != nil {
				t.Fatal(err)
			}
			lines := logged(t, nil, c.event)
			if len(lines) != 1 {
				t.Fatalf("%d lines", len(lines))
			}
			got, _ := json.Marshal(lines[0])
			wanted, _ := json.Marshal(want)
			if !bytes.Equal(got, wanted) {
				t.Errorf("got  %s\nwant %s", got, wanted)
			}
		})
	}
}

func TestLogSuccessRaisesTheLineOfItsProcess(t *testing.T) {
	t.Parallel()
	lines := logged(t, func(process string) bool { return process == "p" },
		core.Event{Kind: eventkind.Finished, Job: &core.Job{}, Outcome: core.OutcomeSuccess})
	if lines[0]["level"] != "INFO" {
		t.Errorf("got %v", lines[0])
	}
}

func TestMalformedInputIsALineWithTheKeysOfAJob(t *testing.T) {
	t.Parallel()
	lines := logged(t, nil, core.Event{Kind: eventkind.Finished, Outcome: core.OutcomeDead, Reason: "malformed", ErrText: "no jobType", IDs: []string{"raw-1"}})
	if l := lines[0]; l["jobId"] != "raw-1" || l["jobType"] != "" || l["attempt"] != 0.0 || l["reason"] != "malformed" || l["msg"] != "job.dead" {
		t.Errorf("got %v", lines[0])
	}
}

func TestRedeliveredJobsAreNamedWhereTheyAreKnown(t *testing.T) {
	t.Parallel()
	lines := logged(t, nil,
		core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: 2, IDs: []string{"a", "b"}},
		core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: 2})
	if ids := fmt.Sprint(lines[0]["ids"]); ids != "[a b]" {
		t.Errorf("ids are %s", ids)
	}
	if lines[0]["level"] != "WARN" || lines[1]["level"] != "INFO" {
		t.Errorf("want a warning only for the jobs that are known: %v", lines)
	}
	if ids, named := lines[1]["ids"]; named || lines[1]["jobs"] != 2.0 {
		t.Errorf("ids of unknown jobs are %v: %v", ids, lines[1])
	}
}

func TestAStatusIsALineWithItsReasonMasked(t *testing.T) {
	t.Parallel()
	lines := logged(t, nil,
		core.Event{Kind: eventkind.Status, Status: core.Status{Ready: true}},
		core.Event{Kind: eventkind.Status, Status: core.Status{Ready: true, Paused: true}},
		core.Event{Kind: eventkind.Status, Status: core.Status{Reason: "dial redis://:hush-hush@h:1: refused"}})
	if lines[0]["msg"] != "process.ready" || lines[1]["msg"] != "process.paused" || lines[2]["msg"] != "process.not_ready" ||
		lines[2]["reason"] != "dial redis://:***@h:1: refused" {
		t.Errorf("got %v", lines)
	}
}

func TestEachSkippedTypeIsLoggedOnceUpToALimit(t *testing.T) {
	t.Parallel()
	var events []core.Event
	for i := range 600 {
		events = append(events, discarded(fmt.Sprint("type", i/2), jobrun.ReasonUnregistered))
	}
	shown := map[any]int{}
	for _, line := range logged(t, nil, events...) {
		if line["level"] == "INFO" && line["msg"] == "job.skipped" {
			shown[line["jobType"]]++
		}
	}
	if len(shown) != 200 || shown["type0"] != 1 {
		t.Errorf("%d types are logged, the first %d times", len(shown), shown["type0"])
	}
}

func discarded(jobType, reason string) core.Event {
	return core.Event{Kind: eventkind.Finished, Process: "p", Outcome: core.OutcomeDiscarded, Reason: reason, Job: &core.Job{Type: jobType}}
}

func TestRiskIsLoggedOnceUntilResolved(t *testing.T) {
	t.Parallel()
	resolved := core.Event{Kind: eventkind.Risks, Process: "p", Cause: "policy"}
	found := resolved
	found.N, found.Risks = 1, []snapshot.Risk{{Object: "orders.dead", Problem: "expires", Fix: "clear it"}}
	lines := logged(t, nil, found, found, resolved, resolved)
	if len(lines) != 2 || lines[0]["level"] != "ERROR" || lines[0]["fix"] != "clear it" || lines[1]["msg"] != "broker.risk_resolved" {
		t.Errorf("logged %v", lines)
	}
}
