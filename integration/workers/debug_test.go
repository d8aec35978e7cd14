package workers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
)

// debugLab has no running broker, and time limits that no handler could meet.
func debugLab(t *testing.T, handler string) *e2e.Lab {
	lab := e2e.NewBareLab(t, nil)
	lab.Configure(strings.Replace(config("handler_timeout: 1ms", handler), "REDIS", "redis://"+e2e.FreeAddress(t), 1))
	lab.Dir = t.TempDir()
	return lab
}

// expectDebug runs the debug command and checks its exit code and output.
func expectDebug(t *testing.T, lab *e2e.Lab, args []string, code int, texts ...string) {
	t.Helper()
	got, stdout, stderr := lab.Run(e2e.Stock, append([]string{"debug"}, args...)...)
	if got != code {
		t.Errorf("debug %q: exit code %d, want %d: %s%s", args, got, code, stdout, stderr)
	}
	contains(t, stdout+stderr, texts...)
}

func TestDebugRunsAJobInEachLibrary(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		lab := debugLab(t, fmt.Sprintf("{worker: {command: [%s, worker%s], boot_timeout: 1ms}}", language.Program, language.Extension))
		lab.Dir = install(t, language)
		for _, mode := range []string{"--job-on-stdin=false", "--job-on-stdin"} {
			expectDebug(t, lab, []string{mode, "--type=fields", "--meta=tenant=t1"}, 0, `"fields",1,"t1"]`, ": SUCCESS\n")
			expectDebug(t, lab, []string{mode, "--type=report"}, 1, `progress: 1/4 {"step":"render"}`, "log: two\nlines", ": DEFER after 1h0m0s\n")
			expectDebug(t, lab, []string{mode, "--type=wrapped"}, 1, "the inner error", ": RETRY\n")
			expectDebug(t, lab, []string{mode, "--type=noisy"}, 1, "after the noise", ": RETRY\n")
			expectDebug(t, lab, []string{mode, "--type=new.type"}, 1, "no handler for job type new.type", ": FAIL\n")
		}
	})
}

func TestBreakpointInAPythonHandlerGetsAPrompt(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	needProgram(t, "python3")
	library, err := filepath.Abs("../../sdk/python")
	testenv.Must(t, err)
	script := filepath.Join(t.TempDir(), "worker.py")
	writeFile(t, script, `from goconsumer import Worker
worker = Worker()

@worker.handle("plain")
def plain(job):
    breakpoint()
    return job.payload

@worker.handle("async")
async def coroutine(job):
    breakpoint()
    return job.payload

worker.run()
`)
	lab := debugLab(t, fmt.Sprintf("{worker: {command: [/usr/bin/env, %q, %q, python3, -B, %q], concurrency: 8}}",
		"PATH="+os.Getenv("PATH"), "PYTHONPATH="+library, script))
	for _, jobType := range []string{"plain", "async"} {
		terminal := lab.StartTerminal(24, 120, nil, "debug", "--type="+jobType, `--payload={"n":6}`)
		terminal.Shows(patience, "(Pdb)")
		terminal.Press("job.payload['n'] *= 7\ncontinue\n")
		terminal.Shows(patience, `result: {"n":42}`, ": SUCCESS")
		code := terminal.Wait(patience)
		if code != 0 {
			t.Errorf("%s: exit code %d", jobType, code)
		}
	}
}

func TestNodeInspectorStopsInAHandler(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	needProgram(t, "node")
	lab := debugLab(t, "{worker: {command: [node, unused.mjs]}}")
	lab.Dir = install(t, scaffold.Languages()[2])
	writeFile(t, filepath.Join(lab.Dir, "stops.mjs"), `import { Worker } from "goconsumer";
const worker = new Worker();
worker.handle("t", (job) => {
  debugger;
  return job.payload;
});
await worker.run();
`)
	address := e2e.FreeAddress(t)
	program := lab.Start(e2e.Stock, nil, "debug", "--type=t", `--payload={"n":6}`, "--", "node", "--inspect-brk="+address, "stops.mjs")
	e2e.Eventually(t, patience, "the inspector listens", func() bool { return strings.Contains(program.Stderr.String(), "Debugger listening") })

	var output e2e.Buffer
	client := exec.CommandContext(t.Context(), "node", "inspect", address)
	client.Stdout, client.Stderr = &output, &output
	input, err := client.StdinPipe()
	testenv.Must(t, err)
	testenv.Must(t, client.Start())
	t.Cleanup(func() { _ = client.Wait() }) // killed by the end of the test's context
	for _, step := range [][2]string{{"Break on start", "cont"}, {"stops.mjs:4", "exec job.payload.n *= 7"}, {"42", "cont"}} {
		e2e.Eventually(t, patience, "the debugger shows "+step[0], func() bool {
			text := output.String()
			_, rest, shown := strings.Cut(text[strings.Index(text, " ok")+1:], step[0])
			return shown && strings.HasSuffix(rest, "debug> ")
		})
		fmt.Fprintln(input, step[1])
	}
	code := program.Wait(patience)
	contains(t, fmt.Sprint(program.Stdout.String(), code), `result: {"n":42}`, ": SUCCESS\n0")
}

func TestDebugRunsADeadLetterAndKeepsIt(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		lab := e2e.NewLab(t, b, e2e.PlayConfig+`handlers: {"*": {exec: {command: [cat]}}}`)
		lab.Edit("REPLICAS", "1")
		b.PushDead(t, "play", []string{`{"jobId":"dead","jobType":"t","payload":{"n":7},"attempt":3}`, "not a job"})
		expectDebug(t, lab, []string{"--process=play", "--dead-letter=dead"}, 0, `"payload":{"n":7}`, `"attempt":1`, "job dead: SUCCESS")
		expectDebug(t, lab, []string{"--process=play", "--dead-letter=other"}, 1, `no dead letter of process play has the id "other"`)
		ready, dead := b.Counts(t, "play")
		if ready != 0 || dead != 2 {
			t.Errorf("%d jobs are ready and %d dead, want 0 and 2", ready, dead)
		}
	})
}

func TestDebugHandlesEveryKindOfHandler(t *testing.T) {
	t.Parallel()
	t.Run("HTTPWithoutATimeLimit", func(t *testing.T) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(50 * time.Millisecond)
			fmt.Fprint(w, `{"status":"FAIL","error":"no \u001b[2J order"}`)
		}))
		defer server.Close()
		lab := debugLab(t, fmt.Sprintf("{http: {url: %q, timeout: 1ms}}", server.URL))
		expectDebug(t, lab, []string{"--type=t"}, 1, "error: no  [2J order", ": FAIL\n")
		expectDebug(t, lab, []string{"--type=t", "--", "true"}, 2, "no command to replace")
	})
	t.Run("Command", func(t *testing.T) {
		lab := debugLab(t, `{exec: {command: [sh, -c, 'echo "shown $CONSUMER_FOREGROUND"; exit 100']}}`)
		expectDebug(t, lab, []string{"--type=t"}, 1, "shown 1\n", ": FAIL\n")
		expectDebug(t, lab, []string{"--type=t", "--", "sh", "-c", "exit 0"}, 0, ": SUCCESS\n")
	})
	t.Run("WorkerWithoutALibrary", func(t *testing.T) {
		lab := debugLab(t, `{worker: {command: [sh, worker.sh]}}`)
		writeFile(t, filepath.Join(lab.Dir, "worker.sh"), discardingWorker("on stdin")+"exec sleep 600\n")
		expectDebug(t, lab, []string{"--type=t", "--job-on-stdin"}, 1, "error: on stdin", ": DISCARD\n")
		expectDebug(t, lab, []string{"--type=t", "--", "sh", "-c", "exit 3"}, 1, "without a reply: exit status 3")
		expectDebug(t, lab, []string{"--type=t", "--", "./missing"}, 1, "worker did not start")
	})
	t.Run("Go", func(t *testing.T) {
		lab := debugLab(t, "{log: {}}")
		code, stdout, stderr := lab.Run(e2e.Worker, "debug", "--type=play.job", `--payload={"do":["FAIL"]}`)
		if code != 1 || !strings.HasSuffix(stdout, ": FAIL\n") {
			t.Errorf("exit code %d: %s%s", code, stdout, stderr)
		}
	})
}

func TestDebugEndsItsWorkerAtASignal(t *testing.T) {
	t.Parallel()
	needLinux(t)
	lab := debugLab(t, `{worker: {command: [sh, -c, 'echo $$; exec sleep 600']}}`)
	program := lab.Start(e2e.Stock, nil, "debug", "--type=t")
	e2e.Eventually(t, patience, "the worker has started", func() bool { return strings.Contains(program.Stdout.String(), "\n") })
	program.Signal(syscall.SIGTERM)
	code := program.Wait(patience)
	pid := int(e2e.Number(strings.TrimSpace(program.Stdout.String())))
	if code != 143 || pid == 0 || isChildOf(pid, 0) {
		t.Errorf("exit code %d; worker %d may still run", code, pid)
	}
}

func TestDebugNamesWrongUsage(t *testing.T) {
	t.Parallel()
	lab := debugLab(t, "{log: {}}")
	lab.Edit(`"*"`, "known")
	expectDebug(t, lab, nil, 2, "--type=TYPE or --dead-letter=ID")
	expectDebug(t, lab, []string{"job_17"}, 2, "write --dead-letter=ID")
	expectDebug(t, lab, []string{"--dead-letter=a", "--payload={}"}, 2, "cannot be combined")
	expectDebug(t, lab, []string{"--dead-letter=a"}, 2, "--process is missing")
	expectDebug(t, lab, []string{"--type=known", "--payload=7"}, 2, "object or list")
	expectDebug(t, lab, []string{"--type=unknown"}, 2, `no handler for job type "unknown"`)
}

func TestDebugGivesAStepTheResultsThatItNeeds(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisLab(t, config("", `{exec: {command: [echo, '{"status":"SUCCESS","result":42}']}}`)+"state: {transport: redis}\n")
	lab.Edit("handlers:\n", "handlers:\n  broken: {exec: {command: [sh, -c, 'exit 65']}}\n")
	definition := filepath.Join(t.TempDir(), "workflow.json")
	writeFile(t, definition, `{"id":"w","steps":{"a":{"type":"fine"},"b":{"type":"broken","needs":["a"]}}}`)
	host := lab.Start(e2e.Stock, nil, "run", "--all")
	code, _, stderr := lab.Run(e2e.Stock, "workflows", "submit", definition)
	if code != 0 {
		t.Fatal(stderr)
	}
	e2e.Eventually(t, patience, "step b is dead", func() bool { return len(lab.Broker.DeadLetters(t, "play")) == 1 })
	host.Stop(patience)

	const needs = `"workflowNeeds":{"a":{"state":"succeeded","result":42}}`
	step := []string{"--process=play", "--dead-letter=" + lab.Broker.DeadLetters(t, "play")[0].ID, "--job-on-stdin", "--", "cat"}
	expectDebug(t, lab, step, 0, needs)
	lab.Edit("broken: {exec", "broken: {worker")
	expectDebug(t, lab, step, 1, needs)
	lab.Edit("state: {transport: redis}\n", "")
	expectDebug(t, lab, step, 1, "workflow.unreadable", `"workflowStep":"b"`)
}
