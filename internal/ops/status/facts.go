package status

import (
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
)

// errStateDown replaces the errors of the checks that need the state store. Its own problem has the cause.
var errStateDown = errors.New("the state store is down")

// errStateFull replaces the list of hosts, which would all look lost because their heartbeats are refused.
var errStateFull = errors.New("the state store is full")

// facts are the readings that several checks need. Each is taken once, and callers must not modify it.
type facts struct {
	deps   *Deps
	config *config.Config
	// onlyProcesses names the processes whose queues are read. If it is empty, readQueues chooses.
	onlyProcesses []string

	meters         func() map[string]connlimit.Usage
	stateStore     func() storeHealth
	trackingStore  func() storeHealth
	stores         func() []storeHealth
	hosts          func() (fleet.Overview, error)
	queues         func() []queue
	breakers       func() ([]breaker.Status, error) // the open ones, by process
	schedules      func() (unhealthySchedules, error)
	reports        func() (outcome.Reports, error)
	writeProbes    func() map[string]error // It has a result for each transport.
	failures       func() ([]*outcome.Failures, error)
	deadJobs       func() ([]Problem, error)
	blocks         func() ([]block, error)
	rates          func() (map[string]failureRate, error)
	unserved       func() (map[string]bool, error)
	resumeCommands func() (map[string]string, error)
}

// queue is a process with its statistics. Its methods explain a backlog.
type queue struct {
	observe.ProcessStats
	config *config.Process
	facts  *facts
}

func newFacts(ctx context.Context, deps *Deps, sample Sampler) *facts {
	f := &facts{deps: deps, config: deps.Config()}
	f.meters = wait.Once(func() map[string]connlimit.Usage { return readMeters(ctx, f) })
	f.stateStore = wait.Once(func() storeHealth { return probeState(ctx, deps.Stores) })
	f.trackingStore = wait.Once(func() storeHealth { return probeTracking(ctx, deps) })
	f.stores = wait.Once(func() []storeHealth { return probeStores(ctx, f) })
	f.hosts = onceOrError(func() (fleet.Overview, error) {
		if f.stateStore().down != nil {
			return fleet.Overview{}, errStateDown
		}
		overview, err := deps.Fleet.Read(ctx)
		anyReports := slices.ContainsFunc(overview.Hosts, func(h fleet.HostStatus) bool { return h.Health != fleet.HealthLost })
		if !anyReports && f.withWriteErrors(f.stateStore()).full {
			return fleet.Overview{}, errStateFull
		}
		return overview, err
	})
	f.queues = wait.Once(func() []queue { return readQueues(ctx, f, sample) })
	f.breakers = onceOrError(func() ([]breaker.Status, error) { return readBreakers(ctx, f) })
	f.schedules = onceOrError(func() (unhealthySchedules, error) { return readSchedules(ctx, f) })
	f.reports = onceOrError(func() (outcome.Reports, error) { return readReports(ctx, f) })
	f.writeProbes = wait.Once(func() map[string]error { return probeWrites(ctx, f) })
	f.failures = onceOrError(func() ([]*outcome.Failures, error) { return readOwnFailures(f) })
	f.deadJobs = onceOrError(func() ([]Problem, error) { return deadJobs(ctx, f) })
	f.blocks = onceOrError(func() ([]block, error) { return readBlocks(ctx, f) })
	f.rates = onceOrError(func() (map[string]failureRate, error) { return readFailureRates(ctx, f) })
	f.unserved = onceOrError(func() (map[string]bool, error) { return readWithoutWorker(f) })
	f.resumeCommands = onceOrError(func() (map[string]string, error) { return readPauses(f) })
	return f
}

// isOwn is false for the process or topic of another application that shares the store.
func (f *facts) isOwn(process string) bool {
	return len(f.config.Processes)+len(f.config.Topics) == 0 || f.config.Destination(process) != nil
}

// covers reports whether the check reads the broker of a process, whether or not a host runs it.
func (f *facts) covers(process *config.Process) bool {
	if len(f.onlyProcesses) == 0 {
		return process.Enabled
	}
	return slices.Contains(f.onlyProcesses, process.Name)
}

// needState returns why the state store cannot be read, or nil.
func (f *facts) needState() error {
	if f.stateStore().down != nil {
		return errStateDown
	}
	return f.stateStore().unknown
}

// queueOf returns the statistics of a process. All its numbers are unknown if it was not sampled.
func (f *facts) queueOf(process string) queue {
	for _, q := range f.queues() {
		if q.Process == process {
			return q
		}
	}
	return queue{facts: f}
}

// readQueues covers the enabled processes, and the others that a listed host runs.
func readQueues(ctx context.Context, f *facts, sample Sampler) (queues []queue) {
	samples := f.deps.Queues.FreshSamples()
	sampled := map[string]bool{}
	add := func(all []observe.ProcessStats) {
		for _, stats := range all {
			if process := f.config.Process(stats.Process); process != nil { // nil after a reload
				queues, sampled[stats.Process] = append(queues, queue{stats, process, f}), true
			}
		}
	}
	if len(f.onlyProcesses) > 0 {
		add(observeQueues(ctx, f.deps, samples, f.covers))
		return queues
	}
	if sample != nil {
		samples = f.deps.Queues.Samples()
		add(sample(ctx))
	} else {
		add(observeQueues(ctx, f.deps, samples, f.covers))
	}
	overview, _ := f.hosts() // the checks of hosts report an error
	hosted := hostedBy(overview.Hosts...)
	add(observeQueues(ctx, f.deps, samples, func(p *config.Process) bool { return !sampled[p.Name] && slices.Contains(hosted, p.Name) }))
	return queues
}

// SharedSampler reads the samples of the fleet, for a caller that checks again and again.
func SharedSampler(deps *Deps) Sampler {
	return func(ctx context.Context) []observe.ProcessStats {
		return observeQueues(ctx, deps, deps.Queues.Samples(), func(p *config.Process) bool { return p.Enabled })
	}
}

func observeQueues(ctx context.Context, deps *Deps, samples host.Samples, wanted func(*config.Process) bool) []observe.ProcessStats {
	picked := slices.DeleteFunc(slices.Clone(deps.Config().Processes), func(p *config.Process) bool { return !wanted(p) })
	if len(picked) == 0 {
		return nil
	}
	return observe.NewObserver(deps.Observe, samples, picked).Sample(ctx)
}

func onceOrError[T any](read func() (T, error)) func() (T, error) {
	var err error
	get := wait.Once(func() (value T) {
		value, err = read()
		return value
	})
	return func() (T, error) {
		value := get()
		return value, err
	}
}
