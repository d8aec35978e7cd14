package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// runCounter counts the runs of each job.
type runCounter struct {
	mu   sync.Mutex
	runs map[string]int
}

func (l *runCounter) note(id string) (run int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.runs == nil {
		l.runs = map[string]int{}
	}
	l.runs[id]++
	return l.runs[id]
}

func (l *runCounter) distinct() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.runs)
}

func (l *runCounter) most() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, runs := range l.runs {
		n = max(n, runs)
	}
	return n
}

// worker is an engine over the driver.
type worker struct {
	engine *core.Engine
	stop   context.CancelFunc
	ended  chan error
}

// work starts an engine with one handler for every type. It is stopped with the
// test, unless stopped before.
func (w *fixture) work(o Options, h core.Handler, listeners ...core.Listener) *worker {
	w.Helper()
	return w.workOn(binding(), o, h, listeners...)
}

func (w *fixture) workOn(b core.Binding, o Options, h core.Handler, listeners ...core.Listener) *worker {
	w.Helper()
	return w.workDriver(w.driver(o), b, h, listeners...)
}

// workDriver is work with a shared driver.
func (w *fixture) workDriver(d *Driver, b core.Binding, h core.Handler, listeners ...core.Listener) *worker {
	w.Helper()
	registry := core.NewRegistry()
	if err := registry.Handle("*", h); err != nil {
		w.Fatal(err)
	}
	view, err := registry.View(nil)
	if err != nil {
		w.Fatal(err)
	}
	engine, err := core.NewEngine(core.EngineConfig{
		Transport: "redis", Driver: d, Binding: b, Handlers: view,
		Retry: core.RetryPolicy{MaxAttempts: 5, BaseDelay: 50 * time.Millisecond}, Timeout: time.Minute, ShutdownTimeout: 5 * time.Second,
		Listeners: listeners, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		w.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	worker := &worker{engine, stop, make(chan error, 1)}
	go func() { worker.ended <- engine.Run(ctx) }()
	w.Cleanup(func() { worker.end() })
	return worker
}

func (w *worker) end() error {
	w.stop()
	err := <-w.ended
	w.ended <- err
	return err
}

func TestAnIdleWorkerStopsAtOnceAndTakesNothing(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	w.proxied()
	worker := w.work(Options{}, func(context.Context, *core.Job) error { return nil }) // waits of 5 s
	w.blocked(1)
	start := time.Now()
	if err := worker.end(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took > 3*time.Second {
		t.Fatalf("the stop took %s", took)
	}
	w.push(jobs(5)...)
	// A leftover BLMOVE would claim a job.
	if info := w.raw.InfoMap(t.Context(), "clients").Item("Clients", "blocked_clients"); info != "0" {
		t.Fatalf("%s clients still wait", info)
	}
	if len(w.list(w.keys.Ready)) != 5 || len(w.processing()) != 0 {
		t.Fatal("jobs were taken after the stop")
	}
}

func TestJobsRunAfterALostBLMOVEReply(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	p := w.proxied()
	var runs runCounter
	w.work(quick, func(_ context.Context, j *core.Job) error {
		runs.note(j.ID)
		return nil
	})
	for i := range 100 {
		w.eventually("the worker waits", func() bool {
			return w.raw.InfoMap(t.Context(), "clients").Item("Clients", "blocked_clients") == "1"
		})
		lost := make(chan struct{})
		id := fmt.Sprintf("j%03d", i)
		// Drop the BLMOVE reply that carries the job.
		p.Filter(cutAt(id, lost))
		w.push(job(id))
		<-lost
		p.Filter(nil)
	}
	w.eventually("all have run", func() bool { return runs.distinct() == 100 })
	w.eventually("nothing is left", func() bool { return len(w.processing()) == 0 && len(w.list(w.keys.Ready)) == 0 })
	if most := runs.most(); most > 2 {
		t.Fatalf("a job ran %d times", most)
	}
}

// cutAt cuts the connection on which the server sends text, once.
func cutAt(text string, done chan<- struct{}) func(testproxy.Chunk) testproxy.Action {
	var once sync.Once
	return func(c testproxy.Chunk) (action testproxy.Action) {
		if c.Direction == testproxy.ToClient && bytes.Contains(c.Bytes, []byte(text)) {
			once.Do(func() {
				action = testproxy.Cut
				close(done)
			})
		}
		return action
	}
}

func TestScriptsAreReloadedAfterARestart(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t, "--appendonly", "yes", "--appendfsync", "always")
	var runs runCounter
	worker := w.work(quick, func(_ context.Context, j *core.Job) error {
		if runs.note(j.ID) == 1 && strings.HasPrefix(j.ID, "j") {
			return core.RetryAfter(time.Second, nil)
		}
		return nil
	})
	w.push(jobs(20)...)
	w.eventually("20 jobs wait for their second run", func() bool { return w.delayed() == 20 })
	w.server.Stop()
	w.server.Restart()
	back := time.Now()
	for i := range 200 { // steady traffic
		w.push(job(fmt.Sprintf("steady%d", i)))
	}
	w.eventually("all have run", func() bool {
		return runs.distinct() == 220 && w.drained()
	})
	if took := time.Since(back); took > 10*time.Second { // due within 1 s; the rest is for the pushes, each of which is synced
		t.Errorf("it took %s", took)
	}
	if err := worker.end(); err != nil {
		t.Fatal(err)
	}
}

func TestFlushedScriptsAreLoadedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var runs runCounter
	worker := w.work(quick, func(_ context.Context, j *core.Job) error {
		if runs.note(j.ID) == 1 && strings.HasPrefix(j.ID, "j") {
			return core.RetryAfter(time.Hour, nil)
		}
		return nil
	})
	w.push(jobs(20)...)
	w.eventually("20 jobs wait for their second run", func() bool { return w.delayed() == 20 })
	if err := w.raw.ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	flushed := time.Now()
	// The retries become due only now, so their promotion needs a flushed script.
	for _, body := range w.raw.ZRange(t.Context(), w.keys.Delay, 0, -1).Val() {
		w.raw.ZAdd(t.Context(), w.keys.Delay, z(1, body))
	}
	for i := range 200 { // steady traffic
		w.push(job(fmt.Sprintf("steady%d", i)))
	}
	w.eventually("all have run", func() bool {
		return runs.distinct() == 220 && w.drained()
	})
	if took := time.Since(flushed); took > 10*time.Second {
		t.Errorf("it took %s", took)
	}
	if err := w.raw.ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	if err := worker.end(); err != nil { // recover.lua is not cached
		t.Fatal(err)
	}
	w.wantKeys()
}

// Readiness must not wait for BLMOVE to time out.
func TestIdleWorkerIsReadyAfterARestart(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t, "--appendonly", "yes", "--appendfsync", "always") // a lost lease would interrupt BLMOVE
	longBlock := quick
	longBlock.Block = 2 * waitTimeout
	worker := w.work(longBlock, func(context.Context, *core.Job) error { return nil })
	w.eventually("it is ready", func() bool { return worker.engine.Status().Ready })
	w.server.Kill()
	w.eventually("it says that it is not ready", func() bool { return !worker.engine.Status().Ready })
	w.server.Restart()
	w.eventually("it is ready again", func() bool { return worker.engine.Status().Ready })
}

func TestRedisRestartIsSurvived(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "--appendonly", "yes", "--appendfsync", "always")
	var runs runCounter
	worker := w.work(quick, func(_ context.Context, j *core.Job) error {
		if runs.note(j.ID) == 1 {
			return core.RetryAfter(200*time.Millisecond, nil)
		}
		return nil
	})
	w.push(jobs(500)...)
	w.eventually("half have begun", func() bool { return runs.distinct() > 250 })
	w.server.Kill()
	w.eventually("it says that it is not ready", func() bool { return !worker.engine.Status().Ready })
	if reason := worker.engine.Status().Reason; !contains(reason, queue, w.server.Addr) {
		t.Errorf("reason: %s", reason)
	}
	w.server.Restart()
	w.eventually("it is ready again", func() bool { return worker.engine.Status().Ready })
	w.eventually("all have run", func() bool {
		return runs.distinct() == 500 && w.drained()
	})
	if err := worker.end(); err != nil {
		t.Fatal(err)
	}
	// The id stays registered, because the abandoned BLMOVE could still run.
	for _, key := range w.raw.Keys(t.Context(), "*").Val() {
		if key != w.keys.Recovered && key != w.keys.Members && !strings.HasPrefix(key, w.keys.Sequence) {
			t.Errorf("the key %s is left", key)
		}
	}
}

func TestLostLeaseCancelsTheHandler(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	cause := make(chan error, 1)
	var runs runCounter
	w.work(quick, func(ctx context.Context, j *core.Job) error {
		if runs.note(j.ID) == 1 {
			<-ctx.Done()
			cause <- context.Cause(ctx)
		}
		return nil
	})
	w.push(job("a"))
	w.eventually("it runs", func() bool { return runs.distinct() == 1 })
	// Revoke the lease, as a recovery would.
	id := w.raw.ZRange(t.Context(), w.keys.Leases, 0, 0).Val()[0]
	w.raw.ZRem(t.Context(), w.keys.Leases, id)
	if err := <-cause; !errors.Is(err, jobrun.ErrLost) {
		t.Fatalf("cause: %v", err)
	}
	w.eventually("it runs again and is done", func() bool { return runs.most() == 2 && len(w.processing()) == 0 })
}

func TestAnIdleSourceCostsLittle(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, mode := range []core.PriorityMode{core.PriorityNone, core.PriorityLevels} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			s, _ := w.open(Options{}, func(b *core.Binding) { b.Priority = mode })
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			before := w.commands()
			if ds, err := s.Receive(ctx, 10); len(ds) != 0 || err != nil {
				t.Fatalf("got %d jobs, %v", len(ds), err)
			}
			calls := w.commands() - before
			t.Logf("%d commands in 5 s, in scripts too", calls)
			if calls > 50 {
				t.Fatalf("%d commands in 5 s", calls)
			}
		})
	}
}
