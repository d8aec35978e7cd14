package status

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// errStateDown replaces the errors of the checks that need the state store. Its own problem has the cause.
var errStateDown = errors.New("the state store is down")

// facts are the readings that several checks need. Each is taken once, and callers must not modify it.
type facts struct {
	service *host.Service
	config  *config.Config

	stateStore func() storeHealth
	stores     func() []storeHealth
	hosts      func() (fleet.Overview, error)
	queues     func() []queue
	breakers   func() ([]breaker.Status, error) // the open ones, by process
	schedules  func() (unhealthySchedules, error)
}

// queue is a process with its statistics.
type queue struct {
	ops.ProcessStats
	config *config.Process
}

func newFacts(ctx context.Context, s *host.Service, sample Sampler) *facts {
	f := &facts{service: s, config: s.Config()}
	f.stateStore = once(func() storeHealth { return probeState(ctx, s) })
	f.stores = once(func() []storeHealth { return probeStores(ctx, f) })
	f.hosts = onceOrError(func() (fleet.Overview, error) {
		if f.stateStore().down != nil {
			return fleet.Overview{}, errStateDown
		}
		return fleet.Read(ctx, s)
	})
	f.queues = once(func() []queue { return f.readQueues(ctx, sample) })
	f.breakers = onceOrError(func() ([]breaker.Status, error) { return readBreakers(ctx, f) })
	f.schedules = onceOrError(func() (unhealthySchedules, error) { return readSchedules(ctx, f) })
	return f
}

// readQueues covers the enabled processes, and the others that a listed host runs.
func (f *facts) readQueues(ctx context.Context, sample Sampler) (queues []queue) {
	sampled := map[string]bool{}
	add := func(all []ops.ProcessStats) {
		for _, stats := range all {
			if process := f.config.Process(stats.Process); process != nil { // nil after a reload
				queues, sampled[stats.Process] = append(queues, queue{stats, process}), true
			}
		}
	}
	if sample != nil {
		add(sample(ctx))
	} else {
		add(f.sample(ctx, func(p *config.Process) bool { return p.Enabled }))
	}
	overview, _ := f.hosts() // the checks of hosts report an error
	hosted := hostedBy(overview.Hosts...)
	add(f.sample(ctx, func(p *config.Process) bool { return !sampled[p.Name] && slices.Contains(hosted, p.Name) }))
	return queues
}

func (f *facts) sample(ctx context.Context, wanted func(*config.Process) bool) []ops.ProcessStats {
	picked := slices.DeleteFunc(slices.Clone(f.config.Processes), func(p *config.Process) bool { return !wanted(p) })
	if len(picked) == 0 {
		return nil
	}
	return ops.NewObserver(f.service, picked).Sample(ctx)
}

// once is sync.OnceValue whose callers wait on a channel. A wait for a mutex would stop the
// virtual clock of a test.
func once[T any](read func() T) func() T {
	var value T
	var started atomic.Bool
	done := make(chan struct{})
	return func() T {
		if !started.Swap(true) {
			value = read()
			close(done)
		}
		<-done
		return value
	}
}

func onceOrError[T any](read func() (T, error)) func() (T, error) {
	var err error
	get := once(func() (value T) {
		value, err = read()
		return value
	})
	return func() (T, error) {
		value := get()
		return value, err
	}
}
