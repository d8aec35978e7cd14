package processes

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// fakeEngine is an engine that runs a script.
type fakeEngine struct {
	cfg    core.EngineConfig
	script script

	concurrency atomic.Int64

	mu      sync.Mutex
	state   core.Status
	aborted chan struct{}
	once    sync.Once
	winding chan struct{}
	wind    sync.Once
}

// script implements Run for a fakeEngine.
type script func(ctx context.Context, e *fakeEngine) error

func (e *fakeEngine) Run(ctx context.Context) error { return e.script(ctx, e) }
func (e *fakeEngine) Abort()                        { e.once.Do(func() { close(e.aborted) }) }
func (e *fakeEngine) WindDown()                     { e.wind.Do(func() { close(e.winding) }) }
func (e *fakeEngine) Pause()                        { e.update(func(s *core.Status) { s.Paused = true }) }
func (e *fakeEngine) Resume()                       { e.update(func(s *core.Status) { s.Paused = false }) }
func (e *fakeEngine) Held() int                     { return 1 }
func (e *fakeEngine) Running() int                  { return 1 }
func (e *fakeEngine) Stuck() int                    { return 0 }
func (e *fakeEngine) Finished() int64               { return 10 }

func (e *fakeEngine) SetConcurrency(n int) { e.concurrency.Store(int64(n)) }
func (e *fakeEngine) Slots() int           { return cmp.Or(int(e.concurrency.Load()), e.cfg.Binding.Concurrency) }

func (e *fakeEngine) LongestRunning(int) []snapshot.RunningJob { return nil }

func (e *fakeEngine) Status() core.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state
}

func (e *fakeEngine) update(change func(*core.Status)) {
	e.mu.Lock()
	change(&e.state)
	status := e.state
	e.mu.Unlock()
	for _, l := range e.cfg.Listeners {
		l(&core.Event{Kind: eventkind.Status, Status: status})
	}
}

func (e *fakeEngine) ready() {
	e.update(func(s *core.Status) { s.Ready, s.Reason = true, "" })
}

func (e *fakeEngine) notReady(reason string) {
	e.update(func(s *core.Status) { s.Ready, s.Reason = false, reason })
}

// works is ready until it is stopped.
func works(ctx context.Context, e *fakeEngine) error {
	e.ready()
	<-ctx.Done()
	return nil
}

// ends returns err without becoming ready.
func ends(err error) script {
	return func(context.Context, *fakeEngine) error { return err }
}

// crashes becomes ready and then fails.
func crashes(_ context.Context, e *fakeEngine) error {
	e.ready()
	return errors.New("boom")
}

// fakeDriver opens publishers that accept every message.
type fakeDriver struct {
	mu     sync.Mutex
	opened int
	closed int
}

func (d *fakeDriver) OpenSource(context.Context, core.Binding, core.Notices) (core.Source, error) {
	return nil, errors.ErrUnsupported
}

func (d *fakeDriver) OpenPublisher(context.Context, core.Binding) (core.PublishPort, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.opened++
	return fakePort{d}, nil
}

func (*fakeDriver) Close(context.Context) error { return nil }

// fakePauser simulates a broker that pauses queues and notifies the engines after a delay.
type fakePauser struct {
	*fakeDriver
	notify func(paused bool)
}

func (p *fakePauser) PauseQueue(_ context.Context, _ core.Binding, paused bool) error {
	time.AfterFunc(100*time.Millisecond, func() { p.notify(paused) })
	return nil
}

type fakePort struct{ d *fakeDriver }

func (fakePort) Publish(context.Context, []core.Message) []error { return nil }

func (p fakePort) Close(context.Context) error {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.d.closed++
	return nil
}

// host is a Manager with a script for each process name.
type host struct {
	*Manager
	driver  *fakeDriver
	pauser  *fakePauser // if set, replaces the driver
	mu      sync.Mutex
	engines map[string][]*fakeEngine
}

func (h *host) Driver(Endpoint) (core.Driver, error) {
	if h.pauser != nil {
		return h.pauser, nil
	}
	return h.driver, nil
}

func (*host) DeadSink(Spec) (core.DeadSink, error) { return nil, nil }

// oneDriver is Resources with the same driver for every endpoint.
type oneDriver struct{ driver core.Driver }

func (r oneDriver) Driver(Endpoint) (core.Driver, error) { return r.driver, nil }
func (oneDriver) DeadSink(Spec) (core.DeadSink, error)   { return nil, nil }

func newHost(t *testing.T, opts Options, scripts map[string]script, specs ...Spec) *host {
	t.Helper()
	h := &host{driver: &fakeDriver{}, engines: map[string][]*fakeEngine{}}
	opts.Endpoints = []Endpoint{{Name: "t", URL: "fake://host"}}
	opts.Resources = h
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	m, err := New(onFakeTransport(specs), opts)
	if err != nil {
		t.Fatalf("new manager: %v", err)
	}
	m.newEngine = func(cfg core.EngineConfig) (engine, error) {
		name := cfg.Binding.Process
		e := &fakeEngine{cfg: cfg, script: scripts[name], aborted: make(chan struct{}), winding: make(chan struct{})}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.engines[name] = append(h.engines[name], e)
		return e, nil
	}
	h.Manager = m
	return h
}

// onFakeTransport binds a copy of specs, which parallel tests may share, to the fake transport.
func onFakeTransport(specs []Spec) []Spec {
	bound := slices.Clone(specs)
	for i := range bound {
		bound[i].Transport, bound[i].Queue = "t", "q"
	}
	return bound
}

// start runs the host. stop shuts it down and returns Run's error.
func (h *host) start(t *testing.T) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	return func() error {
		cancel()
		return <-done
	}
}

func (h *host) started(process string) []*fakeEngine {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.engines[process]
}

func (h *host) state(process string) ProcessStatus {
	for _, s := range h.Status() {
		if s.Name == process {
			return s
		}
	}
	return ProcessStatus{}
}

// runs reports whether any process is still running.
func (h *host) runs() bool {
	for _, s := range h.Status() {
		if s.State != supervision.StateStopped && s.State != supervision.StateFailed {
			return true
		}
	}
	return false
}
