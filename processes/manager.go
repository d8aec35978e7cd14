package processes

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/procfs"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Options holds the settings shared by all processes of a host.
type Options struct {
	Endpoints   []Endpoint
	Resources   Resources      // required
	Registry    *core.Registry // nil = an empty one
	Listeners   []core.Listener
	Hooks       Hooks
	GiveUpAfter time.Duration // Run fails with a *supervision.GiveUpError if a process is not ready for this long; 0 = never
	Logger      *slog.Logger  // default slog.Default()

	// Extensions return the hooks of optional features for one process; the first is outermost. They are called
	// whenever a replica starts, in the OS process that runs the handlers, and must not block.
	Extensions []func(Spec) core.Extension
	// Registries replace Registry for some processes, by name.
	Registries map[string]*core.Registry

	Child        childFunc       // required for supervision.IsolationOS
	Relayed      []core.Listener // receive the events of child processes, without Event.Job
	FirstReplica int             // the index of the replica that a child process runs
	// Flush is called when a shutdown has stopped all processes, to write what they have left in buffers. Its context
	// ends with their longest ShutdownTimeout, or at Abort. It may be nil.
	Flush func(context.Context)
}

// Manager supervises processes. Create it with New and call Run once. All other methods are
// safe for concurrent use before, during and after Run.
type Manager struct {
	opts Options
	gate *suspectgate.Gate

	// newEngine is replaced in tests.
	newEngine func(core.EngineConfig) (engine, error)

	started  chan struct{}   // Run closes it
	stopping context.Context // cancelled to shut down independently of Run's context
	stop     context.CancelFunc
	aborted  context.Context // cancelled by Abort
	abort    context.CancelFunc

	hasEnded atomic.Bool // Run has returned

	// pastStart is the set of the processes that have been ready, or that a reload has started or kept, by name.
	pastStart sync.Map

	overriding sync.Mutex // serializes SetOverrides
	overrides  atomic.Pointer[overrides]

	reloading sync.Mutex // serializes Reload; lock order: reloading, slot.controlMu, mu
	mu        sync.Mutex
	setup     Setup                       // Reload replaces it
	slots     []*slot                     // sorted like the specs
	running   context.Context             // nil before Run
	closed    bool                        // Run is returning; no process may start
	live      int                         // running processes plus control operations in progress
	changed   chan struct{}               // signals a decrease of live; capacity 1
	unsettled []*supervision.ProcessError // unsettled jobs of replaced or removed processes
}

// slot holds the current instance of a named process across restarts and reloads.
// It is unrelated to the engine's handler slots.
type slot struct {
	controlMu  sync.Mutex // serializes start, stop and replacement
	process    *process   // guarded by Manager.mu
	manualStop bool       // stopped by Stop; guarded by Manager.mu
	removed    bool       // Reload has removed the process; guarded by Manager.mu
}

// New validates specs against opts and applies defaults. Its error joins one *core.SetupError
// per problem.
func New(specs []Spec, opts Options) (*Manager, error) {
	opts.Logger = cmp.Or(opts.Logger, slog.Default())
	opts.Registry = cmp.Or(opts.Registry, core.NewRegistry())
	m := &Manager{
		opts: opts, gate: suspectgate.New(), changed: make(chan struct{}, 1),
		started:   make(chan struct{}),
		newEngine: func(cfg core.EngineConfig) (engine, error) { return core.NewEngine(cfg) },
	}
	m.overrides.Store(&overrides{})
	m.stopping, m.stop = context.WithCancel(context.Background())
	m.aborted, m.abort = context.WithCancel(context.Background())
	m.setup = Setup{Specs: specs, Endpoints: opts.Endpoints, Registry: opts.Registry, Registries: opts.Registries, Child: opts.Child}
	created, err := m.newProcesses(m.setup)
	m.slots = slicex.Map(created, func(p *process) *slot { return &slot{process: p} })
	return m, err
}

// newProcesses returns a process for each valid spec, and the joined errors of the others.
func (m *Manager) newProcesses(setup Setup) ([]*process, error) {
	var created []*process
	var errs []error
	names := map[string]bool{}
	for _, spec := range setup.Specs {
		if names[spec.Name] {
			errs = append(errs, core.Setupf("duplicate process name %s; names must be unique", spec.Name))
			continue
		}
		names[spec.Name] = true
		p, err := newProcess(m, setup, spec.withDefaults())
		if err != nil {
			errs = append(errs, err)
			continue
		}
		created = append(created, p)
	}
	return created, errors.Join(errs...)
}

// Run starts all processes and blocks until they have stopped. Cancelling ctx starts a
// graceful shutdown: fetching stops, and running jobs have shutdown_timeout to finish. Run
// also returns after Abort, and when all its processes have ended, unless one was stopped by Stop. Its
// error is nil or a *supervision.StopError. It installs no signal handlers.
func (m *Manager) Run(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(m.stopping, stop)()
	stoppedAt := make(chan time.Time, 1)
	context.AfterFunc(running, func() { stoppedAt <- time.Now() })

	m.mu.Lock()
	m.running = running
	for _, s := range m.slots {
		m.launch(s.process)
	}
	m.mu.Unlock()
	close(m.started)
	var watcher sync.WaitGroup
	if m.opts.GiveUpAfter > 0 {
		watcher.Go(func() { m.watchReadiness(running) })
	}
	// In a container without an init process, this program inherits the orphans.
	if os.Getpid() == 1 {
		watcher.Go(func() { procfs.ReapOrphans(running) })
	}
	requested := m.awaitEnd(running)
	stop()
	watcher.Wait()
	if requested && m.opts.Flush != nil {
		m.flush(<-stoppedAt)
	}
	m.hasEnded.Store(true)
	return m.exitError(requested)
}

// Started returns a channel that is closed once Run has launched the processes. Until then, Reload,
// Start, Stop and Restart return supervision.ErrStopping.
func (m *Manager) Started() <-chan struct{} { return m.started }

// flush gives Options.Flush what is left of the longest ShutdownTimeout.
func (m *Manager) flush(stoppedAt time.Time) {
	var timeout time.Duration
	for _, p := range m.current() {
		timeout = max(timeout, p.spec.ShutdownTimeout)
	}
	ctx, cancel := context.WithDeadline(m.aborted, stoppedAt.Add(timeout))
	defer cancel()
	m.opts.Flush(ctx)
}

// launch runs p in a new goroutine. The caller holds mu.
func (m *Manager) launch(p *process) {
	m.live++
	go func() {
		p.run(m.running)
		m.done()
	}()
}

// done decrements live and wakes awaitEnd.
func (m *Manager) done() {
	m.mu.Lock()
	m.live--
	m.mu.Unlock()
	notify.Wake(m.changed)
}

// awaitEnd blocks until no process is running or waiting for Start. It reports whether
// shutdown was requested.
func (m *Manager) awaitEnd(running context.Context) (requested bool) {
	stopping := running.Done()
	for {
		m.mu.Lock()
		requested = running.Err() != nil
		manualStop := slices.ContainsFunc(m.slots, func(s *slot) bool { return s.manualStop })
		hasEnded := len(m.slots) > 0 && !manualStop // A host that only publishes has no process.
		m.closed = m.live == 0 && (requested || hasEnded)
		closed := m.closed
		m.mu.Unlock()
		if closed {
			return requested
		}
		select {
		case <-m.changed:
		case <-stopping:
			stopping = nil
		}
	}
}

// Abort forces shutdown. Handlers are cancelled, and Run returns after one attempt to requeue
// their jobs. Abort is idempotent.
func (m *Manager) Abort() {
	m.abort()
	m.stop()
	for _, p := range m.current() {
		p.abort()
	}
}

// Status returns the status of every process, in the order of the specs.
func (m *Manager) Status() []ProcessStatus {
	return slicex.Map(m.current(), func(p *process) ProcessStatus { return p.status() })
}

// current returns a snapshot of the hosted processes.
func (m *Manager) current() []*process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slicex.Map(m.slots, func(s *slot) *process { return s.process })
}

// watchReadiness ends Run when a process has not been ready for GiveUpAfter. That process is
// aborted, because it cannot settle jobs; the others drain.
func (m *Manager) watchReadiness(running context.Context) {
	limit := m.opts.GiveUpAfter
	tick := time.NewTicker(min(limit/4+1, 500*time.Millisecond))
	defer tick.Stop()
	lastReady := map[string]time.Time{}
	for _, p := range m.current() {
		lastReady[p.spec.Name] = time.Now()
	}
	for {
		select {
		case <-running.Done():
			return
		case <-tick.C:
		}
		previous := lastReady
		lastReady = map[string]time.Time{} // forgets removed processes, whose names may be reused
		for _, p := range m.current() {
			s := p.status()
			since, known := previous[s.Name] // unknown if a reload has just added it
			if !known || s.Ready || s.State == supervision.StateFailed || s.State == supervision.StateStopped {
				lastReady[s.Name] = time.Now()
				continue
			}
			lastReady[s.Name] = since
			if time.Since(since) >= limit {
				p.giveUp(&supervision.GiveUpError{After: limit, Reason: s.Reason})
				m.stop()
				return
			}
		}
	}
}

func (m *Manager) find(name string) (*process, error) {
	for _, p := range m.current() {
		if p.spec.Name == name {
			return p, nil
		}
	}
	return nil, &supervision.UnknownProcessError{Name: name}
}
