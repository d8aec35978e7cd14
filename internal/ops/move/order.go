package move

import (
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// checkOrderHolds refuses to move the jobs of a strict order beside workers. A job that one of them holds or takes
// stays behind, and the later jobs of its key would run at the target before it.
func (m *move) checkOrderHolds(ctx context.Context, drainer transport.Drainer) error {
	_, isExclusive := drainer.(brokerops.DrainChecker)
	if m.from.RetryOrder != core.RetryStrict || isExclusive {
		return nil
	}
	isInUse, err := m.isSourceInUse(ctx, drainer)
	if err != nil || !isInUse {
		return err
	}
	return host.Errorf(tracking.ErrWrongState,
		"process %s has a strict order, which a move beside its workers would break: pause or stop them, and wait until no job is in flight, or for the lease of a crashed one", m.from.Name)
}

func (m *move) isSourceInUse(ctx context.Context, drainer transport.Drainer) (bool, error) {
	workers, _ := m.deps.Fleet.ReadWorkers(ctx)
	isFetching := func(w fleet.Worker) bool { return w.Process == m.from.Name && (w.Fetching || w.Connecting) }
	// In a switch, the workers with that name are at the target.
	if !m.isSwitch() && slices.ContainsFunc(workers, isFetching) {
		return true, nil
	}
	isHeld, err := m.hasJobInFlight(ctx)
	if err != nil || !isHeld {
		return false, err
	}
	// The jobs of crashed workers count as in flight until somebody requeues them, which a drain does first.
	errNotYet := errors.New("the move has not begun")
	err = drainer.Drain(ctx, m.deps.Binding(m.from), 1, func([]transport.StoredJob) error { return errNotYet })
	if err != nil && !errors.Is(err, errNotYet) {
		return false, err
	}
	return m.hasJobInFlight(ctx)
}

func (m *move) hasJobInFlight(ctx context.Context) (bool, error) {
	stats, err := m.deps.Queues.InspectQueue(ctx, m.from)
	if errors.Is(err, host.ErrNoCounts) {
		return false, nil
	}
	return stats.InFlight != nil && *stats.InFlight > 0, err
}
