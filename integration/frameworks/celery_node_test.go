package frameworks

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

const (
	celeryNode    = celeryHost + " -I shop.node"
	revokedResult = `["REVOKED", "TaskRevokedError"]`
)

func newCeleryNode(t *testing.T, settings celerySettings) *pythonApp {
	t.Helper()
	a := backport.celeryApp(t, "shop", testredis.Start(t), settings)
	a.installLibrary()
	return a
}

// evaluate runs Python code that has the names app and tasks.
func evaluate(a *pythonApp, code string) string {
	a.t.Helper()
	return a.run("python -c 'from shop.celery import app\nfrom shop import tasks\n" + code + "'")
}

func wantNotes(a *pythonApp, counts map[string]int) {
	a.t.Helper()
	for text, want := range counts {
		if got := a.noted(text); len(got) != want {
			a.t.Errorf("want %d notes of %q, got %q", want, text, got)
		}
	}
}

// isRunning takes a note that ends with a pid. A zombie has no command line.
func isRunning(note string) bool {
	line, _ := os.ReadFile("/proc/" + note[strings.LastIndex(note, " ")+1:] + "/cmdline")
	return len(line) > 0
}

func hostOf(a *pythonApp, node *e2e.Program) int {
	a.t.Helper()
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", node.Cmd.Process.Pid))
	testenv.Must(a.t, err)
	for child := range strings.FieldsSeq(string(children)) {
		line, _ := os.ReadFile("/proc/" + child + "/cmdline")
		if strings.Contains(string(line), "--app-config=-") {
			return int(e2e.Number(child))
		}
	}
	a.t.Fatal("the node has no host")
	return 0
}

func TestACeleryNodeLoadsOnceAndForksItsWorkers(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	node := a.start("env CELERY_WORKER_QUEUES=video " + celeryNode + " -c 1 --max-tasks-per-child=2 -f w%I.log")
	evaluate(a, `for _ in range(6): app.send_task("shop.tasks.where", queue="video")`)
	a.awaitNotes("index", 6)
	wantNotes(a, map[string]int{"worker_shutdown": 0})
	stopGracefully(a, node)
	wantNotes(a, map[string]int{"imported": 1, "worker_init": 1, "ready": 1, "worker_shutting_down": 1, "worker_shutdown": 1, "index 0": 6})
	if workers := slices.Compact(a.noted("index")); len(workers) != 3 {
		t.Errorf("want three workers, got %q", workers)
	}
	log, err := os.ReadFile(filepath.Join(a.lab.Dir, "w-1.log"))
	if strings.Count(string(log), "printed by a task") != 6 {
		t.Errorf("the worker's log: %s, %v", log, err)
	}
	e2e.AwaitLog(t, Patience, node, "the bootstep shop.node.Probe is not started")

	a.run(celeryHost + ` debug --type=shop.tasks.order --payload='{"args": ["debugged", 1]}'`)
	wantNotes(a, map[string]int{"debugged": 1})

	a.start(celeryNode + " -c 1 --max-memory-per-child=1")
	evaluate(a, `for _ in range(2): app.send_task("shop.tasks.where")`)
	a.awaitNotes("index", 8)
	if notes := a.noted("index"); notes[6] == notes[7] {
		t.Error("a worker above its memory limit has run another task")
	}
}

func TestACeleryNodeObeysRemoteControl(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, broker := range []string{"Redis", "KeyedRedis", "RabbitMQ"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			settings := celerySettings{}
			if broker == "RabbitMQ" {
				settings["broker_url"] = e2e.Open(t, broker).URL()
			}
			a := newCeleryNode(t, settings)
			if broker == "KeyedRedis" {
				a.add("consumer.yaml", "processes: {celery: {fair_by: payload.args.0}}")
			}
			node := a.start(celeryHost + " -c 1 -E -n node@shop")
			a.awaitNotes("ready", 1)
			a.run("python -m celery -A shop inspect ping -d node@shop -t 60")
			seen := observations{}
			seen.add(t, "", a.run("python drive.py control"))
			for name, want := range (observations{
				"active": "[[3600]]", "terminated": revokedResult, "waiting": revokedResult, "delayed": revokedResult, "revoked_runs": "0",
				"held": "[[], []]", "queues": `["celery"]`, "total": `{"shop.tasks.long": 1}`,
				"unsupported": `{"error": "celery consumer does not support the command pool_grow"}`,
				"events":      `["task-received", "task-started", "task-succeeded"]`,
				"rate_order":  "[0, 1, 2, 3, 4, 5, 6, 7]", "redelivered": `[["SUCCESS", 2], ["SUCCESS", 2]]`,
				"hard_caught": `["FAILURE", "TimeLimitExceeded"]`,
			}) {
				if seen[name] != want {
					t.Errorf("%s: got %s, want %s", name, seen[name], want)
				}
			}
			stopGracefully(a, node)
			wantNotes(a, map[string]int{"long-start": 1, "task_revoked": 3})
		})
	}
}

func TestACeleryNodeRunsTheTasksOfAKilledCeleryWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.add("shop/celery.py", "app.conf.broker_transport_options['visibility_timeout'] = 1")
	evaluate(a, `import os
tasks.flaky.apply_async([0], task_id="held")
assert app.connection_for_read().default_channel.basic_get("celery")
os._exit(0)`)
	node := a.start(celeryHost + " -c 1")
	a.awaitNotes("run held", 1)
	stopGracefully(a, node)
}

func TestACeleryNodeLearnsOfEarlierRevokes(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	// With this limit, the node rewrites its log of revokes.
	first := a.start("env CELERY_WORKER_REVOKES_MAX=2 " + celeryHost + " -c 1 -n first -Q other")
	a.awaitNotes("ready", 1)
	// Remote control must come back after a lost connection.
	evaluate(a, `assert app.backend.client.client_kill_filter(_type="pubsub")
assert any(app.control.ping(limit=1) for _ in range(60))`)
	evaluate(a, `for id in "delayed a b c own told".split(): app.control.revoke(id, reply=True, limit=1, timeout=60)
tasks.flaky.apply_async([0], task_id="delayed", countdown=1)
tasks.flaky.apply_async([0], task_id="own", queue="other")
tasks.flaky.apply_async([0], task_id="told")`)
	a.awaitNotes("own task_revoked", 1)
	// Celery waits only a second for the other nodes, which a busy machine may exceed.
	a.add("shop/celery.py", "inspect = app.control.inspect\napp.control.inspect = lambda **options: inspect(**options | {'timeout': 60, 'limit': 1})")
	// The first node has forgotten the delayed task, so only the result backend knows of that one.
	second := a.start(celeryHost + " -c 1 -n second")
	a.awaitNotes("task_revoked", 3)
	stopGracefully(a, first)
	stopGracefully(a, second)
	wantNotes(a, map[string]int{" run ": 0})
}

func TestACeleryNodeKillsATaskThatIgnoresTheHost(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.add("consumer.yaml", "tracking: {transport: broker}\nprocesses: {brief: {handler_timeout: 1s}}")
	const command = celeryNode + " -c 1 -Q celery,brief"
	a.start(command)
	id := send(a, "stubborn", "{}")
	a.awaitNotes("stubborn", 1)
	a.run(command + " jobs cancel " + id)
	awaitResult(a, id, revokedResult)
	awaitResult(a, send(a, "stubborn", `{"queue": "brief"}`), `["FAILURE", "TimeLimitExceeded"]`)
	if slices.ContainsFunc(a.noted("stubborn"), isRunning) {
		t.Error("a worker is still running")
	}
}

func TestACeleryNodeRunsATaskAgainAfterAKill(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	// RabbitMQ delivers again at once, which leaves the least time to end the first run.
	a := newCeleryNode(t, celerySettings{"broker_url": e2e.Open(t, "RabbitMQ").URL()})
	node := a.start(celeryNode + " -c 2")
	send(a, "stubborn", "{}")
	a.awaitNotes("stubborn", 1)
	testenv.Must(a.t, syscall.Kill(hostOf(a, node), syscall.SIGKILL))
	a.awaitNotes("stubborn", 2)
	if isRunning(a.noted("stubborn")[0]) {
		t.Error("the task runs beside its redelivery")
	}
	wantNotes(a, map[string]int{"imported": 1, "ready": 1})

	orphans := []string{fmt.Sprint(hostOf(a, node)), a.noted("stubborn")[1]}
	testenv.Must(a.t, node.Cmd.Process.Kill())
	e2e.Eventually(t, Patience, "the children have ended", func() bool { return !slices.ContainsFunc(orphans, isRunning) })
	a.start(celeryNode + " -c 1")
	a.awaitNotes("stubborn", 3)
}

func TestACeleryNodeKeepsItsRunningTaskThroughReloads(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	node := a.start(celeryNode + " -c 1")
	id := send(a, "stubborn", "{}")
	a.awaitNotes("stubborn", 1)
	a.switchRelease()
	a.add("shop/tasks.py", `open("repaired")`)
	node.Signal(syscall.SIGHUP)
	e2e.AwaitLog(t, Patience, node, "The new release is refused")
	a.add("repaired", "")
	node.Signal(syscall.SIGHUP)
	e2e.AwaitLog(t, Patience, node, "config.reloaded")
	if !isRunning(a.noted("stubborn")[0]) {
		t.Fatal("the reload has ended a task")
	}
	evaluate(a, `app.control.terminate("`+id+`", signal="KILL"); app.send_task("shop.tasks.where")`)
	a.awaitNotes(secondRelease+" index 0", 1)
	awaitResult(a, id, revokedResult)
	wantNotes(a, map[string]int{"serves-metrics": 2, "worker_shutdown": 0, "stubborn": 1})
	stopGracefully(a, node)
}

func TestACeleryNodeWatchesItsFiles(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	node := a.start(celeryNode + " -c 1 run --all --watch")
	a.awaitNotes("ready", 1)
	a.add("shop/tasks.py", `RELEASE = "edited"`)
	e2e.AwaitLog(t, Patience, node, "config.reloaded")
	send(a, "where", "{}")
	a.awaitNotes("edited index 0", 1)
}

func TestACeleryNodeRefusesATaskWithItsOwnStrategy(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.add("shop/tasks.py", "@shared_task(queue='batches', Strategy=lambda *_: None)\ndef batched(requests): pass")
	node := a.start(celeryHost + " -Q celery,batches")
	if code := node.Wait(Patience); code != 1 || !strings.Contains(node.Stderr.String(), "shop.tasks.batched has its own Strategy") {
		t.Errorf("exit code %d: %s", code, node.Stderr.Tail())
	}
	a.start(celeryHost + " -c 1")
	a.awaitNotes("ready", 1)
}

func TestACeleryNodeRejectsToTheQueuesDeadLetterExchange(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, celerySettings{"broker_url": e2e.Open(t, "RabbitMQ").URL()})
	a.add("shop/celery.py", `from kombu import Queue
app.conf.task_queues = [Queue("other", routing_key="other"), Queue("celery", queue_arguments={"x-dead-letter-exchange": "rejects"})]`)
	a.start(celeryHost + " -c 1")
	var seen []string
	testenv.Must(a.t, json.Unmarshal([]byte(a.run("python drive.py reject")), &seen))
	if want := []string{"shop.tasks.refused", "世", "rejected", "celery", "datetime"}; !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}

func TestACeleryNodeSendsNoTaskToAFrozenWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	node := a.start(celeryNode + " -c 2")
	awaitResult(a, send(a, "where", "{}"), `["SUCCESS", null]`)
	_, pid, _ := strings.Cut(a.noted("index")[0], "pid ")
	// The result is stored before the worker replies to its host.
	evaluate(a, `assert any(not app.control.broadcast("active", reply=True, limit=1, timeout=60)[0].popitem()[1] for _ in range(1000))`)
	testenv.Must(a.t, syscall.Kill(int(e2e.Number(pid)), syscall.SIGSTOP))
	e2e.AwaitLog(t, Patience, node, "worker.silent")
	evaluate(a, `for _ in range(6): app.send_task("shop.tasks.where")`)
	a.awaitNotes("index", 7)
	testenv.Must(a.t, syscall.Kill(int(e2e.Number(pid)), syscall.SIGCONT))
	stopGracefully(a, node)
}

func TestACeleryNodeReplacesAFrozenWorkerThatHasNotReadItsTask(t *testing.T) {
	testenv.Full(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports unread input")
	}
	t.Parallel()
	a := newCeleryNode(t, nil)
	node := a.start(celeryNode + " -c 1")
	awaitResult(a, send(a, "where", "{}"), `["SUCCESS", null]`)
	_, pid, _ := strings.Cut(a.noted("index")[0], "pid ")
	// One program does both, because the host sends no task to a worker that has been silent for 3 s.
	got := evaluate(a, `import os, signal
assert any(not app.control.broadcast("active", reply=True, limit=1, timeout=60)[0].popitem()[1] for _ in range(1000))
os.kill(`+pid+`, signal.SIGSTOP)
print(tasks.add.delay(1, 2).get(90))`)
	if got != "3" {
		t.Errorf("got %q", got)
	}
	e2e.AwaitLog(t, Patience, node, "has not read its task")
	stopGracefully(a, node)
}

func TestACeleryNodeStartsOnlyIfItCanCallCelery(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.add("shop/celery.py", `from celery.worker.request import Request
accept = Request.on_accepted
Request.on_accepted = lambda self, pid, time, added=None: accept(self, pid, time)`)
	node := a.start(celeryHost + " -c 1")
	awaitResult(a, send(a, "add", `{"args": [1, 2]}`), `["SUCCESS", 3]`)
	stopGracefully(a, node)

	a.add("shop/celery.py", "Request.on_accepted = lambda self, pid, time, required: None")
	wantRefusal(a, celeryHost, `goconsumer \d\S+ cannot run tasks on Celery \d.*on_accepted.*required`)
}

func TestACeleryNodeTakesItsPoolSizeFromCelery(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.add("shop/tasks.py", `signals.worker_init.connect(lambda sender, **_: setattr(sender, "concurrency", 3), weak=False)`)
	a.start(celeryNode + " -c 1")
	evaluate(a, `for _ in range(3): app.send_task("shop.tasks.stubborn")`)
	a.awaitNotes("stubborn", 3)
}
