package workers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

// python has the packages of scripts/python/packages.txt.
const python = "python-with-packages"

// pythonProject returns a directory with the programs of testdata/python and the library.
// TestLibraries covers the installation with pip.
func pythonProject(t *testing.T) (dir string) {
	testenv.Full(t)
	_, err := exec.LookPath(python)
	if err != nil {
		testserver.Missing(t, "python-packages", python+` is missing: run eval "$(scripts/brokers.sh env full)"`)
	}
	dir = t.TempDir()
	testenv.Must(t, os.CopyFS(dir, os.DirFS("testdata/python")))
	testenv.Must(t, os.CopyFS(dir, os.DirFS("../../sdk/python")))
	return dir
}

// startPython runs a script with its arguments as the only worker. Jobs get two attempts.
func startPython(t *testing.T, script, workerSettings string, edits ...string) *app {
	dir := pythonProject(t)
	handler := fmt.Sprintf("{worker: {command: [%s, %s], count: 1, %s}}", python, script, workerSettings)
	lab := e2e.NewRedisLab(t, config("log_success: true, retry: {max_attempts: 2, base_delay: 1ms}", handler)+
		"tracking: {transport: redis}\nstate: {transport: redis}\n")
	lab.Edit(append(edits, "admin: {", "admin: {token: "+token+", ")...)
	lab.Dir = dir
	host := lab.Start(e2e.Stock, nil, "run", "--all")
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)
	return &app{language: scaffold.Language{Name: "python"}, lab: lab, host: host, url: "http://" + host.AdminAddr(), token: token}
}

// submit publishes a job, given as the members of its JSON object, and returns its id.
func (a *app) submit(t *testing.T, members string) string {
	t.Helper()
	var created struct{ ID string }
	a.rest(t, "POST", "/jobs", "{"+members+"}", &created)
	return created.ID
}

func (a *app) finishedJob(t *testing.T, id string) (job tracking.Job) {
	t.Helper()
	e2e.Eventually(t, patience, "job "+id+" has finished", func() bool {
		job = tracking.Job{}
		a.rest(t, "GET", "/jobs/"+id+"/wait?timeout_ms=1000", "", &job)
		return job.State.Finished()
	})
	return job
}

// noted waits for the file that application.py leaves for an event of a job, and returns its text.
func (a *app) noted(t *testing.T, id, event string) string {
	t.Helper()
	var text []byte
	e2e.Eventually(t, patience, id+" has noted "+event, func() bool {
		text, _ = os.ReadFile(filepath.Join(a.lab.Dir, id+"."+event))
		return len(text) > 0
	})
	return string(text)
}

func TestPythonUnitTests(t *testing.T) {
	t.Parallel()
	output := execute(t, pythonProject(t), "", python, "-m", "unittest", "discover", "--verbose", "--start-directory=tests")
	contains(t, output, "test_a_failed_publish_in_a_process_pool_reaches_the_caller", "\nOK")
}

func TestPythonWorkerRunsAHundredJobsAtOnce(t *testing.T) {
	t.Parallel()
	for name, types := range map[string][2]string{
		"Tasks": {"meet.async", "meet.async"}, "Threads": {"meet.thread", "meet.thread"}, "Both": {"meet.async", "meet.thread"},
	} {
		for _, script := range []string{"application.py", "application.py, --middleware, --event-loop"} {
			t.Run(name, func(t *testing.T) {
				a := startPython(t, script, "concurrency: 100")
				a.lab.Push("play", types[0], 0, 50, payload(`[100]`)) // each waits until all have started
				a.lab.Push("play", types[1], 50, 50, payload(`[100]`))
				await(t, a.host, "job.done", 100)
			})
		}
	}
}

func TestPythonHandlerStaysOnTheMainThreadWithoutConcurrency(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"application.py", "application.py, --event-loop"} {
		contains(t, string(startPython(t, script, "").run(t, "main", `{}`).Result), "true")
	}
}

func TestPythonFinallyRunsAtATimeoutOrCancellation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script, settings string
		sleepSeconds     float64 // only the main thread is woken from a system call
	}{
		"OneAtATime":               {"application.py", "", 600},
		"OnTheApplicationsLoop":    {"application.py, --event-loop", "", 600},
		"Concurrent":               {"application.py", "concurrency: 4", 0.01},
		"Middleware":               {"application.py, --middleware", "", 0.01},
		"ConcurrentWithMiddleware": {"application.py, --middleware", "concurrency: 4", 0.01},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startPython(t, c.script, c.settings)
			pid := string(a.run(t, "pid", `{}`).Result)
			events := []string{"finally"}
			if strings.Contains(c.script, "middleware") {
				events = append(events, "inner", "outer")
			}
			for _, jobType := range []string{"hang.thread", "hang.async"} {
				job := fmt.Sprintf(`"type":%q,"payload":[%g],"max_attempts":1`, jobType, c.sleepSeconds)
				timedOut := a.submit(t, job+`,"meta":{"timeoutMs":2000}`)
				contains(t, a.finishedJob(t, timedOut).Error, "timed out")

				cancelled := a.submit(t, job)
				a.noted(t, cancelled, "started")
				e2e.CLI{Lab: a.lab, Binary: e2e.Stock}.Command("jobs", "cancel", cancelled)
				for _, event := range events {
					contains(t, a.noted(t, timedOut, event), pid+" timeout")
					contains(t, a.noted(t, cancelled, event), pid+" cancelled")
				}
			}
			caught, _ := filepath.Glob(filepath.Join(a.lab.Dir, "*.caught"))
			if len(caught) > 0 {
				t.Errorf("except Exception caught the cancellation: %v", caught)
			}
			contains(t, string(a.run(t, "pid", `{}`).Result), pid)
		})
	}
}

func TestPythonTimeoutCostsOtherJobsNoAttempt(t *testing.T) {
	t.Parallel()
	a := startPython(t, "application.py", "concurrency: 4")
	other := a.submit(t, `"type":"hang.thread","payload":[0.01]`)
	a.noted(t, other, "started")
	const timesOut = `"type":"hang.thread","max_attempts":1,"meta":{"timeoutMs":1000},`
	a.finishedJob(t, a.submit(t, timesOut+`"payload":[0.01]`))
	if count(a.host, "worker.killed") > 0 {
		t.Error("the worker was killed for a job that stopped")
	}
	a.finishedJob(t, a.submit(t, timesOut+`"payload":[600]`)) // a thread in a system call
	await(t, a.host, "worker.killed", 1)
	writeFile(t, filepath.Join(a.lab.Dir, other+".released"), "")
	job := a.finishedJob(t, other)
	if job.State != tracking.StateComplete || job.Attempt != 1 {
		t.Errorf("the other job is %s after attempt %d", job.State, job.Attempt)
	}
}

func TestPythonLogLinesHaveTheirJobAndLevel(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"concurrency: 1", "concurrency: 4"} {
		t.Run(settings, func(t *testing.T) {
			a := startPython(t, "application.py", settings)
			ids := append(a.lab.Push("play", "log.thread", 0, 2, payload(`{}`)), a.lab.Push("play", "log.async", 2, 2, payload(`{}`))...)
			await(t, a.host, "job.done", len(ids))
			lines := map[string]int{}
			for text := range strings.Lines(a.host.Stderr.String()) {
				var entry struct{ Msg, Level, JobID, Line string }
				testenv.Must(t, json.Unmarshal([]byte(text), &entry))
				if entry.Msg != "worker.output" {
					continue
				}
				lines[entry.JobID]++
				if !strings.Contains(entry.Line, entry.JobID+" "+strings.ToLower(entry.Level)) {
					t.Fatalf("wrong job or level: %s", text)
				}
			}
			for _, id := range ids {
				if lines[id] != 501 {
					t.Errorf("job %s has %d lines, want 501", id, lines[id])
				}
			}
		})
	}
}

func TestPythonWorkerIsReplacedWhenItRetires(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ script, settings, jobType, reason string }{
		{"application.py", "", "retire", "the cache is stale"},
		{"application.py", "concurrency: 4", "retire", "the cache is stale"},
		{"application.py", "concurrency: 4", "exit", "a handler raised SystemExit"},
	} {
		a := startPython(t, c.script, c.settings)
		before := a.run(t, "pid", `{}`).Result
		a.run(t, c.jobType, `{}`)
		after := a.run(t, "pid", `{}`).Result
		if string(before) == string(after) || count(a.host, "worker.exited") > 0 {
			t.Errorf("%+v: worker %s was followed by %s, or crashed", c, before, after)
		}
		contains(t, strings.Join(strings.SplitAfter(a.host.Stderr.String(), "worker.retired")[1:], ""), c.reason)
	}
}

func TestPythonWorkerExitsToRetireUnderProtocol2(t *testing.T) {
	t.Parallel()
	dir := pythonProject(t)
	input := e2e.Envelope("a", "unknown", `{}`) + "\n" + e2e.Envelope("b", "retire", `{}`) + "\n" + e2e.Envelope("unread", "pid", `{}`) + "\n"
	for _, mode := range []string{"--plain", "--event-loop"} {
		output := execute(t, dir, input, python, "application.py", mode)
		contains(t, output, `{"consumerProtocol":2}`, `"jobId":"a","status":"UNREGISTERED"`, `"jobId":"b","status":"SUCCESS"`)
		if strings.Contains(output, "unread") {
			t.Errorf("%s: the worker went on: %s", mode, output)
		}
	}
}

func TestPythonWorkerDefersAnUnknownTypeWithUnregisteredRetry(t *testing.T) {
	t.Parallel()
	a := startPython(t, "application.py", "", "log_success:", "unregistered: retry, log_success:")
	id := a.submit(t, `"type":"new.type"`)
	var job tracking.Job
	e2e.Eventually(t, patience, "the first run has ended", func() bool {
		a.rest(t, "GET", "/jobs/"+id, "", &job)
		return len(job.Attempts) > 0 && job.Attempts[0].Outcome != ""
	})
	contains(t, string(job.Attempts[0].Outcome), "deferred")
}

func TestPythonBreakpointWithoutATerminalFailsNoJob(t *testing.T) {
	t.Parallel()
	a := startPython(t, "application.py", "")
	contains(t, string(a.run(t, "breakpoint", `{}`).Result), "went on")
	await(t, a.host, "worker.output", 1)
	contains(t, a.host.Stderr.String(), "use `consumer debug`")
}

func TestPythonBulkHandlerGivesEachJobItsResult(t *testing.T) {
	t.Parallel()
	a := startPython(t, "application.py", "bulk: {size: 4, wait: 1m}")
	call := func(payloads ...string) (jobs []tracking.Job) {
		var ids []string
		for _, text := range payloads {
			ids = append(ids, a.submit(t, `"type":"bulk","payload":[`+text+`]`))
		}
		for _, id := range ids {
			jobs = append(jobs, a.finishedJob(t, id))
		}
		return jobs
	}
	for _, c := range []struct{ odd, cause string }{
		{`"fail"`, "refused"},
		{`"split"`, "the whole call failed"},
		{strings.Repeat("9", 5000), "decode job"}, // more digits than Python parses
	} {
		for i, job := range call("1", c.odd, "1", "1") {
			if i == 1 {
				contains(t, string(job.State)+" "+job.Error, "dead "+c.cause)
				continue
			}
			var log json.RawMessage
			a.rest(t, "GET", "/jobs/"+job.ID+"/logs", "", &log)
			contains(t, string(log), "for "+job.ID)
			if job.State != tracking.StateComplete || job.Attempt != 1 || (c.odd == `"fail"` && string(job.Result) != "4") {
				t.Errorf("beside %.20s, a job is %s after attempt %d with %s", c.odd, job.State, job.Attempt, job.Result)
			}
		}
	}
}

func TestPythonBulkCallWithOversizedResultsIsNotRepeated(t *testing.T) {
	t.Parallel()
	a := startPython(t, "application.py", "bulk: {size: 20, wait: 1m}")
	a.lab.Push("play", "bulk.large", 0, 20, payload(`{}`))
	for _, line := range await(t, a.host, "job.done", 20) {
		if line.Attempt != 1 {
			t.Errorf("job %s needed attempt %d", line.JobID, line.Attempt)
		}
	}
}

func TestPythonSentryGetsOneEventForAnUnexpectedError(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"concurrency: 1", "concurrency: 4"} {
		a := startPython(t, "sentry.py", settings)
		for _, jobType := range []string{"chosen", "mapped", "plain", "async"} {
			a.finishedJob(t, a.submit(t, fmt.Sprintf(`"type":%q,"id":"the-%[1]s","max_attempts":1`, jobType)))
		}
		text, err := os.ReadFile(filepath.Join(a.lab.Dir, "events.jsonl"))
		testenv.Must(t, err)
		events := strings.Split(strings.TrimSpace(string(text)), "\n")
		if len(events) != 2 {
			t.Fatalf("%d events, want 2: %s", len(events), text)
		}
		for i, jobType := range []string{"plain", "async"} {
			contains(t, events[i], `"value": "the-`+jobType, `"id": "the-`+jobType, `"tags": {"job.type": "`+jobType+`"}`)
		}
	}
}

func TestPythonWorkerWithoutHooksOutlivesADatabaseRestart(t *testing.T) {
	t.Parallel()
	// Django tests its connection. Any other is known to be lost only after a failed job.
	for kind, wantRetries := range map[string]int{"django": 0, "psycopg": 1} {
		t.Run(kind, func(t *testing.T) {
			testenv.Full(t)
			server := testsql.Start(t, testsql.Postgres)
			_, port, _ := strings.Cut(server.Addr(), ":")
			a := startPython(t, fmt.Sprintf("database.py, %s, %q", kind, port), "max_failures: 0")
			first, second := a.run(t, "query", `{}`), a.run(t, "query", `{}`)
			if len(first.Result) == 0 || string(first.Result) != string(second.Result) {
				t.Errorf("the connection was not kept: %s, %s", first.Result, second.Result)
			}
			server.Crash()
			testenv.Must(t, server.Restart())
			retries := 0
			for _, id := range a.lab.Push("play", "query", 0, 20, payload(`{}`)) {
				e2e.Eventually(t, patience, id+" is done", func() bool { return strings.Contains(strings.Join(a.host.Logged("job.done"), " ")+" ", id+" ") })
				retries += a.finishedJob(t, id).Attempt - 1
			}
			if retries != wantRetries {
				t.Errorf("%d retries, want %d", retries, wantRetries)
			}
		})
	}
}
