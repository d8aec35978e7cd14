package workers

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

const oneAttempt = "log_success: true, retry: {max_attempts: 1}"

func TestExampleWorkers(t *testing.T) { testGreeters(t, e2e.Docs("examples/workers")) }

// These workers use stdin and stdout without a library.
func TestWorkersOfProtocol1(t *testing.T) { testGreeters(t, "testdata/protocol1") }

func testGreeters(t *testing.T, dir string) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		l := e2e.NewRedisLab(t, config(oneAttempt, fmt.Sprintf("{worker: {command: [%s, %s/worker%s], count: 2, max_jobs: 6}}", language.Program, dir, language.Extension)))
		l.Push("play", language.Name+".greet", 0, 12, payload("{\r\n\"name\": \"世界\u2028\"\n}"))
		l.Push("play", language.Name+".greet", 12, 1, payload(`{}`))
		p := l.Start(e2e.Stock, nil, "run", "--all")
		await(t, p, "job.done", 12)
		dead := await(t, p, "job.dead", 1)
		p.Stop(patience)
		if !strings.HasSuffix(dead[0].Error, "payload has no name") || count(p, "worker.recycled") == 0 || count(p, "worker.output") > 0 {
			t.Errorf("want the handler's error, a recycled worker and no other output:\n%s", p.Stderr.Tail())
		}
	})
}

func writeFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// versioned is a worker that discards jobs with its version as the error. It holds each
// job until the file $0.go exists.
func versioned(version string) string {
	return `while read -r job; do
		id=${job#*'"jobId":"'}; echo running
		until [ -e "$0.go" ]; do sleep 0.02; done
		echo '{"jobId":"'"${id%%'"'*}"'","status":"DISCARD","error":"` + version + `"}'
	done`
}

func TestBootFailureCostsNoAttemptAndSIGHUPLoadsNewCode(t *testing.T) {
	t.Parallel()
	for _, isolation := range []string{"goroutine", "os"} {
		t.Run(isolation, func(t *testing.T) {
			script := filepath.Join(t.TempDir(), "worker.sh")
			writeFile(t, script, "echo no database >&2; exit 1")
			l := e2e.NewRedisLab(t, config(oneAttempt+", isolation: "+isolation, "{worker: {command: [sh, "+script+"], count: 1}}"))
			l.Push("play", "t", 0, 2, payload(`{}`))
			p := l.Start(e2e.Stock, nil, "run", "--all")
			notReady := func(reason string) {
				e2e.Eventually(t, patience, "not ready: "+reason, func() bool {
					code, body := e2e.Get(p.AdminAddr(), "/readyz")
					return code == http.StatusServiceUnavailable && strings.Contains(body, reason)
				})
			}
			notReady("no database")
			if ready := len(l.Contents("play").Ready); ready != 2 {
				t.Errorf("%d jobs are in the queue, want both", ready)
			}

			writeFile(t, script, versioned("old"))
			e2e.Eventually(t, patience, "a job runs", func() bool { return strings.Contains(p.Stderr.String(), `"line":"running"`) })
			if held := len(l.Contents("play").Processing); held != 1 {
				t.Errorf("one worker holds %d jobs", held)
			}
			writeFile(t, script, versioned("new"))
			p.Signal(syscall.SIGHUP)
			await(t, p, "config.reloaded", 1)
			writeFile(t, script+".go", "")
			e2e.AwaitReadiness(t, p.AdminAddr(), http.StatusOK, patience)
			l.Push("play", "t", 2, 1, payload(`{}`))
			if got := await(t, p, "job.discarded", 3); got[0].Error != "old" || got[2].Error != "new" {
				t.Errorf("jobs ran as %+v, want the old code first and the new code last", got)
			}
			p.Stop(patience)
		})
	}
}

// isChildOf reports whether pid is running and, unless parent is 0, has that parent.
func isChildOf(pid, parent int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && !strings.Contains(string(status), "State:\tZ") &&
		(parent == 0 || strings.Contains(string(status), fmt.Sprintf("PPid:\t%d\n", parent)))
}

func needProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		provider := name // its name in scripts/brokers.sh
		if name != "php" && name != "node" {
			provider = "sdk-tools"
		}
		testserver.Missing(t, provider, name+" is not installed: run scripts/brokers.sh "+provider)
	}
}

func needLinux(t *testing.T) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
}

func TestBusyWorkerExitsWhenItsHostIsKilled(t *testing.T) {
	needLinux(t)
	t.Parallel()
	script := filepath.Join(t.TempDir(), "worker.sh")
	writeFile(t, script, `read -r job; echo $$ > "$0.pid"; echo running; exec sleep 600`)
	l := e2e.NewRedisLab(t, config(oneAttempt, "{worker: {command: [sh, "+script+"], count: 1}}"))
	l.Push("play", "t", 0, 1, payload(`{}`))
	p := l.Start(e2e.Stock, nil, "run", "--all")
	await(t, p, "worker.output", 1)
	text, _ := os.ReadFile(script + ".pid")
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if !isChildOf(pid, p.Cmd.Process.Pid) {
		t.Fatalf("worker %q is not running", text)
	}
	p.Kill()
	e2e.Eventually(t, patience, "the worker exits", func() bool { return !isChildOf(pid, 0) })
}

func TestKilledNoisyWorkersLoseNoJobAndSwapNoResult(t *testing.T) {
	needLinux(t)
	testenv.Full(t)
	t.Parallel()
	needProgram(t, "php")
	const jobs = 20_000
	l := e2e.NewRedisLab(t, config("retry: {type: fixed, base_delay: 10ms}", "{worker: {command: [php, testdata/noisy.php], max_jobs: 2000}}"))
	ids := l.Push("play", "t", 0, jobs, func(i int) string { return fmt.Sprintf("{\r\n  \"n\": %d,\n  \"text\": \"a\\nb\"\n}", i) })
	runs := filepath.Join(t.TempDir(), "runs")
	p := l.Start(e2e.Stock, []string{"RUNS=" + runs}, "run", "--all")

	kills, random := 0, rand.New(rand.NewPCG(1, 2))
	for next, deadline := 100, time.Now().Add(5*patience); next < jobs && time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		text, _ := os.ReadFile(runs)
		if pids := strings.Fields(string(text)); len(pids) >= next {
			next = len(pids) + random.IntN(400)
			pid, _ := strconv.Atoi(pids[len(pids)-1-random.IntN(4)])
			if isChildOf(pid, p.Cmd.Process.Pid) && syscall.Kill(pid, syscall.SIGKILL) == nil {
				kills++
			}
		}
	}
	l.AwaitEmpty("play", patience)
	p.Stop(patience)

	got := map[string]string{}
	for _, message := range []string{"job.discarded", "job.dead"} {
		for _, line := range await(t, p, message, 0) {
			got[line.JobID] += message + " " + line.Error
		}
	}
	for i, id := range ids {
		want := fmt.Sprint("job.discarded ", i)
		if i%50 == 0 {
			want = fmt.Sprint("job.dead ", i)
		}
		if got[id] != want {
			t.Fatalf("job %s ended as %q, want %q", id, got[id], want)
		}
	}
	retries := count(p, "job.retry")
	t.Logf("%d jobs, %d kills, %d retries", jobs, kills, retries)
	if kills == 0 || retries > kills {
		t.Error("want kills, and at most one retry for each")
	}
}

func TestTypeThatAWorkerDoesNotKnowFollowsTheUnregisteredSetting(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		worker := fmt.Sprintf("{worker: {command: [%s, ../../examples/workers/worker%s], count: 1}}", language.Program, language.Extension)
		l := e2e.NewRedisLab(t, config("unregistered: retry, max_defers: 2, retry: {base_delay: 1ms}", worker))
		l.Push("play", "new.type", 0, 1, payload(`{}`))
		p := l.Start(e2e.Stock, nil, "run", "--all")
		dead := await(t, p, "job.dead", 1)[0]
		contains(t, p.Stderr.String(), `"reason":"unregistered"`)
		if deferrals := count(p, "job.deferred"); deferrals != 2 || dead.Attempt != 1 {
			t.Errorf("dead at attempt %d after %d deferrals:\n%s", dead.Attempt, deferrals, p.Stderr.Tail())
		}
	})
}
