package drivertest

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// handlers are a case's handlers by job type.
type handlers map[string]core.Handler

// worker simulates an OS process that runs an engine.
type worker struct {
	k       *kit
	d       core.Driver
	e       *core.Engine
	running context.Context // ends with stop
	stop    context.CancelFunc
	ended   chan struct{}
	err     error // Run's result; valid after ended is closed
}

// start runs an engine on a new driver until the case ends, and records its handler runs in
// k.ledger, the log that assertions read.
func (k *kit) start(hs handlers, adjust ...func(*core.EngineConfig)) *worker {
	k.Helper()
	return k.startOn(k.open(), hs, adjust...)
}

func (k *kit) startOn(d core.Driver, hs handlers, adjust ...func(*core.EngineConfig)) *worker {
	k.Helper()
	reg := core.NewRegistry()
	for pattern, h := range hs {
		recorded := func(ctx context.Context, j *core.Job) (err error) {
			end := k.ledger.begin(j)
			succeeded := false
			defer func() { end(succeeded) }()
			err = h(ctx, j)
			succeeded = err == nil && ctx.Err() == nil // the engine may discard the result of a cancelled run
			return err
		}
		if err := reg.Handle(pattern, recorded); err != nil {
			k.Fatalf("register %s: %v", pattern, err)
		}
	}
	view, err := reg.View(nil)
	if err != nil {
		k.Fatalf("registry view: %v", err)
	}
	cfg := core.EngineConfig{
		Transport: "kit", Driver: d, Binding: k.b, Handlers: view,
		Retry:            core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 3, BaseDelay: 20 * time.Millisecond},
		FailUnregistered: true,
		ShutdownTimeout:  k.limits.Patience / 2,
		Listeners:        []core.Listener{k.ledger.listen},
		Logger:           k.b.Logger,
	}
	for _, f := range adjust {
		f(&cfg)
	}
	e, err := core.NewEngine(cfg)
	if err != nil {
		k.Fatalf("new engine: %v", err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(k.ctx))
	w := &worker{k: k, d: d, e: e, running: ctx, stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		w.err = e.Run(ctx)
	}()
	k.Cleanup(w.abort)
	return w
}

// drain shuts the engine down gracefully and returns Run's error.
func (w *worker) drain() error {
	w.k.Helper()
	w.stop()
	w.join()
	return w.err
}

// crash simulates SIGKILL of the worker.
func (w *worker) crash() {
	w.k.Helper()
	w.k.crash(w.d)
	w.abort()
}

// abort forces the engine to stop and waits for it.
func (w *worker) abort() {
	w.k.Helper()
	w.e.Abort()
	w.stop()
	w.join()
}

func (w *worker) join() {
	w.k.Helper()
	limit := time.NewTimer(2 * w.k.limits.Patience)
	defer limit.Stop()
	select {
	case <-w.ended:
	case <-limit.C:
		w.k.Fatalf("the engine has not stopped after %v", 2*w.k.limits.Patience)
	}
}

// ready waits until the engine reports that it is ready.
func (w *worker) ready() {
	w.k.Helper()
	w.readyWithin(w.k.limits.Patience)
}

func (w *worker) readyWithin(limit time.Duration) {
	w.k.Helper()
	var status core.Status
	defer func() {
		if !status.Ready {
			w.k.Logf("the worker is not ready: %s", status.Reason)
		}
	}()
	w.k.await("the worker is ready", limit, func() bool {
		status = w.e.Status()
		return status.Ready
	})
}

// startPair starts two workers and waits until the broker has divided the queue between them.
func (k *kit) startPair(hs handlers) {
	k.Helper()
	k.start(hs).ready()
	k.start(hs).ready()
	if balancer, ok := k.h.(Balancer); ok {
		balancer.AwaitBalanced(k, k.b)
	}
}

func succeed(context.Context, *core.Job) error { return nil }

// sleep waits for d or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// fillSlots starts a worker without prefetch and waits until a job blocks each slot. A job ends when it receives from release.
func fillSlots(k *kit) (release chan struct{}) {
	k.Helper()
	release = make(chan struct{})
	k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error {
		notify.Wait(ctx, release)
		return nil
	}}, func(c *core.EngineConfig) { c.Prefetch = -1 })
	k.awaitLedger("every slot is busy", k.limits.Patience, func(l *ledger) bool { return l.peakConcurrency() == k.b.Concurrency })
	return release
}
