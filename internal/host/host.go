package host

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/eventlog"
	"github.com/goconsumer/consumer/processes"
)

// RunOptions configure a Host.
type RunOptions struct {
	// ApplicationEnded is that of builtin.WorkerConfig.
	ApplicationEnded <-chan struct{}
	Hooks            processes.Hooks
	// Values is a context whose values the handlers see. It may be nil.
	Values context.Context
	// Listeners receive the events in addition to logs and metrics.
	Listeners   []core.Listener
	GiveUpAfter time.Duration // see processes.Options
	// Version is the version of the program. The default is that of its main module.
	Version string
	// Child returns the command that calls ServeReplica, with the given Setup.
	// If it is nil, isolation: os is an error.
	Child func(spec processes.Spec, replica int, setup []byte) (processes.Launcher, error)
	// Reload and Stop serve the requests of resident workers, and must not block. They may be nil.
	Reload, Stop func()
}

// Runner has the handlers of a program, and creates the Host that runs them.
type Runner struct {
	*Settings
	connections *Connections
	stores      *Stores
	queues      *Queues
	publishers  *Publishers
	features    *Features
	hooks       *Hooks
	goRegistry  *core.Registry // see Options.Registry

	host atomic.Pointer[Host]
}

// Host returns the host that NewHost created, or nil.
func (r *Runner) Host() *Host { return r.host.Load() }

func (r *Runner) setHost(h *Host) {
	r.host.Store(h)
	r.features.listeners.Store(&h.listeners)
}

// Host runs processes with their logs, metrics and features.
type Host struct {
	runner    *Runner
	opts      RunOptions
	picked    []*config.Process // the processes that Run starts
	manager   *processes.Manager
	exporter  Exporter // It may be nil.
	totals    processTotals
	listeners []core.Listener
	commands  builtin.Commands
	pools     workerPools
	// addHandler is nil after NewHostOfGoHandlers.
	addHandler func(r *core.Registry, cfg *config.Config, process string, entry config.Handler, pools workerPools) error
	// restarts counts, for each process, the reloads that had to restart it to load new worker code.
	restarts map[string]int
	reroutes int // reloads that gave a process another queue or broker

	reloadError       atomic.Pointer[string]
	reloadRequestedAt atomic.Pointer[time.Time] // It is the latest time at which a worker asked for a reload.
}

// NewHost prepares to run the given processes. A Runner has at most one Host.
func (r *Runner) NewHost(picked []*config.Process, opts RunOptions) (*Host, error) {
	h := &Host{runner: r, opts: opts}
	h.addHandler = h.register
	return h.prepare(picked)
}

// NewHostOfGoHandlers is NewHost for a config that has no handlers section. A program that calls only this
// does not link the HTTP, command and resident handlers.
func (r *Runner) NewHostOfGoHandlers(picked []*config.Process, opts RunOptions) (*Host, error) {
	h := &Host{runner: r, opts: opts}
	return h.prepare(picked)
}

func (h *Host) prepare(picked []*config.Process) (*Host, error) {
	r := h.runner
	h.picked = picked
	h.pools = workerPools{}
	h.exporter = r.Exporter()
	counters := []core.Listener{h.totals.listen}
	if h.exporter != nil {
		counters = append(counters, h.exporter.Listener())
	}
	h.listeners = slices.Concat(counters, []core.Listener{eventlog.Listener(r.Logger(), h.logsSuccess)}, h.opts.Listeners)
	setup, err := h.setup(r.Config(), picked, h.pools)
	if err != nil {
		return nil, err
	}
	options := h.managerOptions(setup)
	options.Relayed = slices.Concat(counters, h.opts.Listeners)
	for _, a := range r.features.list {
		if a.Relayed != nil {
			options.Relayed = append(options.Relayed, a.Relayed)
		}
	}
	h.manager, err = processes.New(setup.Specs, options)
	if err != nil {
		return nil, err
	}
	if h.exporter != nil {
		h.exporter.WatchProcesses(h.samples)
		for _, process := range picked {
			r.queues.WatchQueue(h.exporter, process.Name)
		}
	}
	r.setHost(h)
	return h, nil
}

// Manager returns the process manager, for status and control.
func (h *Host) Manager() *processes.Manager { return h.manager }

// Version returns the version of the program, or "" if it is unknown.
func (h *Host) Version() string {
	if build, ok := debug.ReadBuildInfo(); ok && h.opts.Version == "" {
		return build.Main.Version
	}
	return h.opts.Version
}

// Run runs the processes and the features' background work until ctx ends, then shuts
// down gracefully. supervision.ExitCode classifies its error.
func (h *Host) Run(ctx context.Context) error {
	r := h.runner
	unverified, err := verifyStores(ctx, r.features.list, verifyInterval)
	if err != nil {
		return err
	}
	if err := h.refusal(ctx, nil, h.picked); err != nil {
		return err
	}
	for _, a := range r.features.list {
		if a.Start != nil {
			defer a.Start(ctx)()
		}
	}
	h.announceHosting(ctx, h.picked)
	r.Logger().Info("host.start", "processes", r.hostedProcesses(), "config", r.Config().Path)
	defer h.commands.Kill() // a forced shutdown does not wait for them

	ctx, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	errs := make([]error, len(r.features.list))
	for i, a := range r.features.list {
		if a.Run == nil {
			continue
		}
		background.Go(func() {
			errs[i] = supervise(ctx, a, r.Logger())
			if errs[i] != nil {
				stop()
			}
		})
	}
	var refusal error
	background.Go(func() {
		refusal = verifyLater(ctx, unverified)
		if refusal != nil {
			stop()
		}
	})
	err = h.manager.Run(ctx)
	stop()
	background.Wait()
	return errors.Join(append(errs, refusal, err)...)
}

// refusal asks the features about all processes at once, so that a store that hangs delays the start only once.
func (h *Host) refusal(ctx context.Context, next *Roles, picked []*config.Process) error {
	errs := wait.All(picked, func(p *config.Process) (err error) {
		for _, a := range h.runner.features.list {
			if a.Refuse != nil && err == nil {
				err = a.Refuse(ctx, next, p)
			}
		}
		return err
	})
	return cmp.Or(errs...)
}

func (h *Host) announceHosting(ctx context.Context, picked []*config.Process) {
	for _, a := range h.runner.features.list {
		if a.Hosting != nil {
			a.Hosting(ctx, picked)
		}
	}
}

func (h *Host) managerOptions(setup processes.Setup) processes.Options {
	r := h.runner
	options := processes.Options{
		Endpoints:   setup.Endpoints,
		Registry:    setup.Registry,
		Registries:  setup.Registries,
		Child:       setup.Child,
		Resources:   resources{r},
		Listeners:   h.listeners,
		Hooks:       h.opts.Hooks,
		GiveUpAfter: h.opts.GiveUpAfter,
		Flush:       h.flush,
		Logger:      r.Logger(),
		Extensions:  []func(processes.Spec) core.Extension{h.extension},
	}
	for _, a := range r.features.list {
		if a.Extend != nil {
			options.Extensions = append(options.Extensions, func(spec processes.Spec) core.Extension { return a.Extend(r.processOf(spec)) })
		}
	}
	return options
}

func (h *Host) flush(ctx context.Context) {
	for _, a := range h.runner.features.list {
		if a.Flush != nil {
			a.Flush(ctx)
		}
	}
}

func (h *Host) logsSuccess(name string) bool {
	process := h.runner.Config().Process(name)
	return process != nil && process.LogSuccess
}
