package node

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	application = "command: [node, application.js]"
	concurrent  = application + ", concurrency: 100"
)

// eachRuntime runs a test on the worker settings of each way to run the application with 100 jobs at once.
func eachRuntime(t *testing.T, test func(*testing.T, host), env ...string) {
	t.Parallel()
	for name, command := range map[string]string{
		"Node":        "node application.js",
		"NodeOnStdio": "node application.js 3<&- 4>&-",
		"Bun":         "BIN/bun application.js",
		"BunOnStdio":  "BIN/bun application.js 3<&- 4>&-",
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t)
			test(t, p.start(fmt.Sprintf(`command: [sh, -c, "exec %s"], concurrency: 100`, strings.Replace(command, "BIN", p.bin, 1)), env...))
		})
	}
}

func TestOneWorkerRunsAHundredJobsAtOnce(t *testing.T) {
	eachRuntime(t, func(t *testing.T, h host) {
		large := `{"of":100,"text":"` + strings.Repeat("世", 10_000) + `"}`
		h.lab.Push("play", "meet", 0, 100, func(int) string { return large })
		h.await(100, "job.done", "")
		h.Stop(patience)
		h.expectNo("job.retry", "worker.exited", "worker.reply_ignored", "worker.output")
	})
}

func TestLogLinesOfConcurrentJobsHaveTheirJobAndLevel(t *testing.T) {
	eachRuntime(t, func(t *testing.T, h host) {
		ids := h.lab.Push("play", "print", 0, 20, func(int) string { return `{"of":20}` })
		h.await(len(ids), "job.done", "")
		for _, id := range ids {
			var got []string
			for _, r := range h.records("worker.output", id) {
				got = append(got, r.Level+" "+strings.ReplaceAll(r.Line, id, "ID"))
			}
			want := []string{"INFO log ID", "WARN warn ID", "ERROR error ID\nsecond line", `ERROR {"level":"error","id":"ID"}`, "WARN in parts ID", "INFO unfinished ID"}
			if !slices.Equal(got, want) {
				t.Fatalf("%s logged %q, want %q", id, got, want)
			}
		}
	})
}

func TestTimeoutAndCancellationAbortOnlyTheirJob(t *testing.T) {
	eachRuntime(t, func(t *testing.T, h host) {
		h.publish("other", "hold")
		h.publish("cancelled", "hold")
		h.await(1, "worker.output", "cancelled")
		h.post("/jobs/cancelled/cancel", "")
		h.publish("slow", "hold", `"meta":{"timeoutMs":100}`, `"max_attempts":1`)
		contains(t, h.await(2, "worker.output", "cancelled").Line, "finally AbortError")
		contains(t, h.await(2, "worker.output", "slow").Line, "finally TimeoutError")
		contains(t, h.await(1, "job.dead", "slow").Error, "timed out after 100ms")
		h.touch("other.go")
		h.await(1, "job.done", "other")
		h.expectNo("job.retry", "job.deferred", "worker.killed")
	})
}

func TestJobThatIgnoresItsSignalCostsOtherJobsNoAttempt(t *testing.T) {
	h := newProject(t).start(concurrent)
	h.publish("other", "hold", `"max_attempts":1`)
	first := h.await(1, "worker.output", "other")
	h.publish("stuck", "spin", `"meta":{"timeoutMs":100}`, `"max_attempts":1`)
	contains(t, h.await(1, "job.dead", "stuck").Error, "timed out")
	h.await(1, "worker.killed", "stuck")
	if again := h.await(2, "worker.output", "other"); again.PID == first.PID {
		t.Errorf("the job ran twice in process %d", first.PID)
	}
	h.touch("other.go")
	if done := h.await(1, "job.done", "other"); done.Attempt != 1 {
		t.Errorf("the other job needed %d attempts", done.Attempt)
	}
}

func TestLateErrorOfAFinishedJobCostsTheNextJobNoAttempt(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"reject", "throw"} {
		t.Run(kind, func(t *testing.T) {
			h := newProject(t).start(application)
			h.publish("first", "late", `"payload":["`+kind+`"]`)
			h.await(1, "job.done", "first")
			h.publish("next", "hold")
			h.await(1, "worker.output", "next")
			h.touch("first.go")
			logged := h.await(1, "worker.output", "first")
			contains(t, logged.Level+" "+logged.Line, "ERROR un", "Error: too late")
			contains(t, h.await(2, "worker.output", "first").Line, "hook: Error: too late")
			h.touch("next.go")
			h.await(1, "job.done", "next")
			h.expectNo("job.retry", "worker.exited")
			if retired := len(h.records("worker.retired", "")) > 0; retired != (kind == "throw") {
				t.Errorf("the worker retired: %v", retired)
			}
		})
	}
}

func TestUncaughtErrorOfARunningJobFailsOnlyThatJob(t *testing.T) {
	h := newProject(t).start(concurrent)
	h.publish("other", "hold")
	h.await(1, "worker.output", "other")
	for _, kind := range []string{"reject", "throw"} {
		h.touch(kind + ".go")
		h.publish(kind, "late", `"payload":["`+kind+`","never return"]`, `"max_attempts":1`)
		contains(t, h.await(1, "job.dead", kind).Error, "too late")
	}
	h.touch("other.go")
	h.await(1, "job.done", "other")
	h.expectNo("job.retry", "job.deferred")
}

func TestRetiredWorkerIsReplacedAfterItsJobs(t *testing.T) {
	h := newProject(t).start(concurrent)
	h.publish("other", "hold")
	old := h.await(1, "worker.output", "other").PID
	broken := h.lab.Push("play", "disconnect", 0, 1, func(int) string { return `{}` })[0] // its envelope allows 5 attempts
	h.await(1, "job.done", broken)
	contains(t, h.await(1, "worker.output", broken).Line, "attempt 2 of 2")
	contains(t, h.await(1, "worker.retired", "").Reason, "the connection is lost")
	h.touch("other.go")
	if h.await(1, "job.done", "other").Attempt != 1 || h.await(2, "worker.output", "other").PID != old {
		t.Error("the other job did not finish in the old worker")
	}
}

func TestApplicationGetsSIGTERMAfterTheRunningJobs(t *testing.T) {
	testHeldSignal(t, syscall.SIGTERM, "SIGTERM")
}

func TestApplicationGetsSIGQUITAfterTheRunningJobs(t *testing.T) {
	testHeldSignal(t, syscall.SIGQUIT, "SIGQUIT")
}

func testHeldSignal(t *testing.T, signal syscall.Signal, name string) {
	eachRuntime(t, func(t *testing.T, h host) {
		h.publish("running", "hold")
		worker, err := os.FindProcess(h.await(1, "worker.output", "running").PID)
		testenv.Must(t, err)
		testenv.Must(t, worker.Signal(signal))
		contains(t, h.await(1, "worker.retired", "").Reason, name)
		h.touch("running.go")
		h.await(1, "job.done", "running")
		contains(t, h.await(2, "worker.output", "").Line, "finally")
		contains(t, h.await(3, "worker.output", "").Line, "closing")
		h.expectNo("job.retry", "worker.exited")
	}, "LISTEN_FOR="+name)
}

func TestBrokenConnectionMakesNoDeadLetterWithoutAHook(t *testing.T) {
	t.Parallel()
	for name, prefix := range map[string]string{"Protocol3": "", "Protocol2": wrapper} {
		t.Run(name, func(t *testing.T) {
			h := newProject(t).start("command: [" + prefix + "node, fragile.mjs], concurrency: 10")
			h.publish("first", "break")
			h.await(1, "job.done", "first")
			h.lab.Push("play", "query", 0, 20, func(int) string { return `{}` })
			h.await(21, "job.done", "")
			h.expectNo("job.dead")
			h.await(1, "worker.suspect", "")
		})
	}
}

func TestBulkHandlerGivesEachJobItsResult(t *testing.T) {
	h := newProject(t).start(application + ", bulk: {size: 8, wait: 1m}")
	payloads := []string{"ok", "ok", "fail", "ok", "poison", "ok", "ok", "ok"}
	ids := h.lab.Push("play", "rows", 0, len(payloads), func(i int) string { return `["` + payloads[i] + `"]` })
	h.await(6, "job.done", "")
	contains(t, h.await(1, "job.dead", ids[2]).Error, "bad row")
	contains(t, h.await(1, "job.dead", ids[4]).Error, "the statement failed")
	contains(t, h.await(1, "worker.output", "").Line, "8 rows")
	_, job := e2e.Get(h.AdminAddr(), "/api/v1/jobs/"+ids[7]+"/wait")
	_, log := e2e.Get(h.AdminAddr(), "/api/v1/jobs/"+ids[7]+"/logs")
	contains(t, job+log, `"result":"stored `+ids[7], "log of "+ids[7])
	h.expectNo("job.retry")
}

func TestNeededStepsWithNumericNamesKeepTheDefinitionsOrder(t *testing.T) {
	h := newProject(t).start(application)
	contains(t, h.run("node", "client.js", "http://"+h.AdminAddr(), "order"), `["30","10","20"]`)
}

func TestSentryGetsOneEventForAnUnexpectedError(t *testing.T) {
	var received e2e.Buffer
	sentry := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = received.Write(body)
	}))
	t.Cleanup(sentry.Close)
	h := newProject(t).start("command: [node, --require, ./sentry.js, application.js]", "SENTRY_DSN=http://key@"+sentry.Listener.Addr().String()+"/1")
	h.publish("chosen", "rows", `"payload":["fail"]`)
	h.publish("surprise", "disconnect", `"max_attempts":1`)
	h.await(2, "job.dead", "")
	e2e.Eventually(t, patience, "an event arrives", func() bool { return strings.Contains(received.String(), `{"type":"event"}`) })
	h.Stop(patience)
	contains(t, received.String(), `"value":"the connection is lost"`, `"job.type":"disconnect"`, `"id":"surprise"`)
	if n := strings.Count(received.String(), `{"type":"event"}`); n != 1 {
		t.Errorf("Sentry got %d events", n)
	}
}
