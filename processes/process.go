package processes

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// process is one run of a Spec, with its replicas and state. A restart creates a new process.
type process struct {
	spec         Spec
	endpoint     Endpoint
	deadEndpoint Endpoint // redis_list on another transport; zero = none
	host         *Manager
	view         *core.RegistryView
	child        childFunc
	logger       *slog.Logger

	replicas []*replica

	stopped  context.Context // cancelled by stop
	stop     context.CancelFunc
	winding  context.Context    // cancelled by windDown
	windDown context.CancelFunc // stops after the running jobs, with no time limit
	ended    chan struct{}      // closed when run returns

	mu          sync.Mutex
	state       supervision.State // starting, stopping, stopped or failed; status derives the others
	err         error             // why it failed
	paused      bool
	workerPause bool // It is set by Manager.SetWorkerPause, and is not inherited.
	aborted     bool
	unsettled   []error       // reports of jobs left unsettled by the replicas
	sink        core.DeadSink // created lazily by deadSink
}

func newProcess(m *Manager, setup Setup, spec Spec) (*process, error) {
	p := &process{
		spec:   spec,
		host:   m,
		child:  setup.Child,
		state:  supervision.StateStarting,
		logger: m.opts.Logger.With("process", spec.Name, "transport", spec.Transport, "queue", spec.Queue),
		ended:  make(chan struct{}),
	}
	if spec.Name == "" || spec.Queue == "" {
		return nil, core.Setupf("a process needs a name and a queue")
	}
	view, err := setup.RegistryOf(spec.Name).View(spec.Types)
	if err != nil {
		return nil, &supervision.ProcessError{Process: spec.Name, Err: &core.SetupError{Sentence: err.Error(), Err: err}}
	}
	if err := errors.Join(p.findEndpoints(setup.Endpoints), p.checkIsolation()); err != nil {
		return nil, &supervision.ProcessError{Process: spec.Name, Err: err}
	}
	p.view = view
	p.stopped, p.stop = context.WithCancel(context.Background())
	p.winding, p.windDown = context.WithCancel(context.Background())
	for i := range spec.Replicas {
		index := m.opts.FirstReplica + i
		p.replicas = append(p.replicas, &replica{process: p, index: index, logger: p.logger.With("replica", index)})
	}
	return p, nil
}

// findEndpoints resolves the spec's transport and dead-letter transport.
func (p *process) findEndpoints(all []Endpoint) error {
	find := func(name string) (Endpoint, error) {
		i := slices.IndexFunc(all, func(e Endpoint) bool { return e.Name == name })
		if i < 0 {
			return Endpoint{}, core.Setupf("there is no transport named %q; add it or name another one", name)
		}
		return all[i], nil
	}
	var err error
	p.endpoint, err = find(p.spec.Transport)
	if err != nil {
		return err
	}
	if dead := p.spec.DeadLetter; dead.Driver == supervision.DeadRedisList && dead.Transport != "" && dead.Transport != p.spec.Transport {
		p.deadEndpoint, err = find(dead.Transport)
	}
	return err
}

// checkIsolation rejects isolation and memory settings that the program or OS does not
// support.
func (p *process) checkIsolation() error {
	s := p.spec
	limited := s.MemoryLimit > 0 || s.Recycle.Memory > 0
	switch {
	case s.Isolation == supervision.IsolationOS && p.child == nil:
		return core.Setupf("this program cannot start itself as a child process; set isolation: goroutine")
	case limited && s.Isolation != supervision.IsolationOS:
		return core.Setupf("memory_limit and recycle.memory need isolation: os, because goroutines share one heap")
	case limited && !canLimitMemory:
		return core.Setupf("memory_limit and recycle.memory need Linux; remove them")
	}
	return nil
}

// run supervises the replicas until ctx is done, the process is stopped or a replica fails
// permanently.
func (p *process) run(ctx context.Context) {
	defer close(p.ended)
	defer p.releaseSubscriptions()
	ctx, stop := context.WithCancel(ctx)
	defer context.AfterFunc(p.stopped, stop)()
	var drained sync.WaitGroup
	drained.Go(func() {
		select {
		case <-ctx.Done():
		case <-p.winding.Done():
		}
		p.beginDrain()
	})
	if len(p.view.Types()) == 0 {
		p.logger.Warn("process.no_handlers", "fix", "register handlers: otherwise no job of this process runs")
	}
	hooked := p.spec.Isolation != supervision.IsolationOS // otherwise the children run the hooks
	if !hooked || p.hookInit(ctx) {
		wait.Each(p.replicas, func(_ int, r *replica) { r.supervise(ctx) })
		stop()
		drained.Wait()
		if hooked {
			p.hookStop("shutdown", p.host.opts.Hooks.Shutdown)
		}
	}
	stop()
	drained.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != supervision.StateFailed {
		p.state = supervision.StateStopped
	}
}

// beginDrain marks the process as stopping and calls the Drain hook. A process that is winding
// down for recycling stays ready.
func (p *process) beginDrain() {
	p.mu.Lock()
	if p.state == supervision.StateStarting && p.winding.Err() == nil {
		p.state = supervision.StateStopping
	}
	p.mu.Unlock()
	if p.spec.Isolation != supervision.IsolationOS {
		p.hookStop("drain", p.host.opts.Hooks.Drain)
	}
}

func (p *process) hasEnded() bool { return notify.IsClosed(p.ended) }

// markStopped marks an unstarted process as stopped, so that it can replace a stopped one.
func (p *process) markStopped() {
	p.state = supervision.StateStopped
	close(p.ended)
}

// inherit carries the pause state, counters and stuck handlers over a restart.
func (p *process) inherit(old *process) {
	old.mu.Lock()
	p.paused = old.paused
	old.mu.Unlock()
	before := ProcessStatus{}
	for _, r := range old.replicas {
		r.addTo(&before)
		p.replicas[0].retired = append(p.replicas[0].retired, r.stuckEngines()...)
	}
	p.replicas[0].restarts.Store(before.Restarts) // counters are monotonic
	p.replicas[0].finished.Store(before.Finished)
}

// fail stops the process permanently. The first error wins.
func (p *process) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == supervision.StateFailed {
		return
	}
	p.state = supervision.StateFailed
	p.err = err
	p.stop()
	p.logger.Error("process.failed", "error", mask.URL(err.Error()))
}

func (p *process) giveUp(err *supervision.GiveUpError) {
	p.fail(err)
	p.abort()
}

func (p *process) abort() {
	p.mu.Lock()
	p.aborted = true
	p.mu.Unlock()
	for _, r := range p.replicas {
		r.abort()
	}
}

func (p *process) setPaused(paused bool) {
	p.mu.Lock()
	p.paused = paused
	p.mu.Unlock()
	for _, r := range p.replicas {
		r.applyControls()
	}
}

// flags returns the state to apply to a new engine.
func (p *process) flags() (paused, aborted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paused || p.workerPause, p.aborted
}

// recordUnsettled records that a replica stopped with unsettled jobs.
func (p *process) recordUnsettled(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsettled = append(p.unsettled, err)
}

func (p *process) unsettledErrors() []*supervision.ProcessError {
	p.mu.Lock()
	defer p.mu.Unlock()
	var errs []*supervision.ProcessError
	for _, err := range p.unsettled {
		errs = append(errs, &supervision.ProcessError{Process: p.spec.Name, Err: err})
	}
	return errs
}
