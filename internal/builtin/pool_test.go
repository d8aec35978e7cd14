//go:build unix

package builtin_test

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// replyPID is a shell command that fails job_1 with the worker's pid as the error.
const replyPID = `echo '{"jobId":"job_1","status":"FAIL","error":"'$$'"}'`

type testPool struct {
	*builtin.WorkerPool
	log    *logBuffer
	t      *testing.T
	detach func()
	state  atomic.Value // "ready" or the reported error
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// count returns the number of lines that contain all parts.
func (b *logBuffer) count(parts ...string) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for line := range strings.Lines(b.text.String()) {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			n++
		}
	}
	return n
}

func (p *testPool) awaitLog(n int, parts ...string) {
	p.t.Helper()
	waitFor(p.t, func() bool { return p.log.count(parts...) >= n })
}

// attachPool starts a pool of shell workers, by default one.
func attachPool(t *testing.T, cfg builtin.WorkerConfig, script string) *testPool {
	t.Helper()
	if cfg.Command == nil {
		cfg.Command = []string{"/bin/sh", "-c", script}
	}
	log := &logBuffer{}
	cfg.Count = cmp.Or(cfg.Count, 1)
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	pool, err := new(builtin.Commands).WorkerPool(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &testPool{WorkerPool: pool, t: t, log: log}
	p.detach = pool.Attach(func(err error) {
		if err == nil {
			p.state.Store("ready")
		} else {
			p.state.Store(err.Error())
		}
	})
	t.Cleanup(p.detach)
	return p
}

func startPool(t *testing.T, cfg builtin.WorkerConfig, script string) *testPool {
	t.Helper()
	p := attachPool(t, cfg, script)
	p.await("ready")
	return p
}

func (p *testPool) await(state string) {
	p.t.Helper()
	waitFor(p.t, func() bool { return strings.Contains(p.state.Load().(string), state) })
}

func (p *testPool) run(ctx context.Context, payload string) error {
	return p.Handle(ctx, &core.Job{ID: "job_1", Type: "t", Payload: []byte(payload)})
}

// pid runs a job on a worker that replies with replyPID.
func (p *testPool) pid(payload string) int {
	p.t.Helper()
	result := core.ResultOf(p.run(p.t.Context(), payload))
	pid, err := strconv.Atoi(result.Error())
	if err != nil {
		p.t.Fatalf("got %v: %v", result.Status, result.Err)
	}
	return pid
}

func TestWorkerIgnoresStrayOutputAndGetsOneLinePerJob(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, `while read -r job; do
		case "$job" in *'{"v"'*'\u2028'*'}') ;; *) exit 1;; esac
		printf '%s\n' "$job" '{"status":"SUCCESS"}' '{"jobId":"other","status":"SUCCESS"}' 'x {"jobId":"job_1","status":"SUCCESS"}' '{'
		echo '{"jobId":"job_1","status":"SUCCESS"}' >&2
		echo '{"level":"info","jobId":"job_1","status":"success"}'
		`+replyPID+`; done`)
	const payload = "{\r\n\"a\":\n\"\u2028\"}"
	if first, second := p.pid(payload), p.pid(payload); first != second {
		t.Errorf("jobs ran in processes %d and %d", first, second)
	}
}

const hello = `echo '{"consumerProtocol":2}'`

func TestApplicationOutputIsNotAReplyAfterHello(t *testing.T) {
	t.Parallel()
	const (
		noise = `echo '{"jobId":"job_1","status":"SUCCESS"}'; `
		reply = `echo '{"consumerProtocol":2,"jobId":"job_1","status":"FAIL","error":"real"}'`
		pipes = hello + ` >&4; while read -r job <&3; do cat; ` + noise + reply + ` >&4; done`
	)
	for name, script := range map[string]string{
		"pipes":                                pipes,
		"application reads stdin before hello": `read -r stolen; ` + pipes,
		"exit after each job":                  strings.Replace(pipes, "done", "exit; done", 1),
		"stdout":                               hello + `; while read -r job; do ` + noise + reply + `; done`,
	} {
		t.Run(name, func(t *testing.T) {
			p := startPool(t, builtin.WorkerConfig{}, script)
			for range 5 {
				check(t, p.run(t.Context(), "{}"), outcome{core.StatusFail, policyDelay, "real"})
			}
		})
	}
}

func TestWorkerIsReplacedAfterACrashOrTimeout(t *testing.T) {
	t.Parallel()
	marker := filepath.Join(t.TempDir(), "hanging")
	p := startPool(t, builtin.WorkerConfig{}, `while read -r job; do
		case "$job" in *crash*) echo boom >&2; exit 3;; *hang*) touch `+marker+`; sleep 60;; esac
		`+replyPID+`; done`)
	check(t, p.run(t.Context(), `["crash"]`), outcome{core.StatusRetry, policyDelay, "worker exited: exit status 3: boom"})

	before := p.pid("{}")
	ctx, cancel := context.WithCancelCause(t.Context())
	done := make(chan error)
	go func() { done <- p.run(ctx, `["hang"]`) }()
	waitFor(t, func() bool { _, err := os.Stat(marker); return err == nil })
	waiting, stop := context.WithTimeout(t.Context(), time.Millisecond)
	defer stop()
	check(t, p.run(waiting, "{}"), outcome{core.StatusDefer, time.Second, ""}) // it never had a worker
	cancel(jobrun.ErrTimedOut)
	check(t, <-done, outcome{core.StatusRetry, policyDelay, jobrun.ErrTimedOut.Error()})
	if p.pid("{}") == before || alive(before) {
		t.Error("the timed-out worker is still running")
	}
}

func TestJobThatAWorkerNeverReadGoesToItsReplacement(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, `head -n 1 >/dev/null; `+replyPID+`; sleep 0.1`)
	large := `["` + strings.Repeat("x", 300_000) + `"]` // more than a pipe holds
	if a, b, c := p.pid("{}"), p.pid("{}"), p.pid(large); a == b || b == c {
		t.Errorf("jobs ran in processes %d, %d and %d", a, b, c)
	}
}

func TestWorkersAreRecycled(t *testing.T) {
	t.Parallel()
	const script = `while read -r job; do ` + replyPID + `; done`
	p := startPool(t, builtin.WorkerConfig{MaxJobs: 2}, script)
	first := p.pid("{}")
	if second := p.pid("{}"); first != second {
		t.Errorf("max_jobs 2: jobs ran in processes %d and %d", first, second)
	}
	waitFor(t, func() bool { return !alive(first) })
	p = startPool(t, builtin.WorkerConfig{MaxJobs: 1}, script)
	if a, b, c := p.pid("{}"), p.pid("{}"), p.pid("{}"); a == b || b == c {
		t.Errorf("max_jobs 1: jobs ran in processes %d, %d and %d", a, b, c)
	}
	p = startPool(t, builtin.WorkerConfig{MaxMemory: 1}, script)
	if a, b := p.pid("{}"), p.pid("{}"); a == b && runtime.GOOS == "linux" {
		t.Errorf("max_memory: both jobs ran in process %d", a)
	}
}

func TestBootFailureMakesThePoolUnavailable(t *testing.T) {
	t.Parallel()
	for reason, cfg := range map[string]builtin.WorkerConfig{
		"exit status 255: no database": {Command: []string{"/bin/sh", "-c", "sleep 0.2; echo no database; exit 255"}},
		"no such file":                 {Command: []string{"/nowhere/worker"}},
		"boot_timeout":                 {Command: []string{"sleep", "60"}, BootTimeout: 50 * time.Millisecond},
	} {
		p := attachPool(t, cfg, "")
		p.await(reason)
		check(t, p.run(t.Context(), "{}"), outcome{core.StatusDefer, time.Second, ""})
	}
}

func TestWorkersStopWithTheLastEngine(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, `while read -r job; do `+replyPID+`; done; sleep 60`)
	pid := p.pid("{}")
	p.Attach(func(error) {})()
	if p.pid("{}") != pid {
		t.Error("the worker was stopped while an engine used it")
	}
	if p.detach(); alive(pid) {
		t.Error("the worker outlived the last engine")
	}
}
