package host

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// recountTimeout keeps a slow store from delaying the broker's counts.
const recountTimeout = time.Second

// Stats counts the jobs of a process: BrokerStats without the messages that will not run.
func (q *Queues) Stats(ctx context.Context, name string) (core.QueueStats, error) {
	sample := q.TakeSample(ctx, name)
	return sample.Stats, sample.Err
}

// BrokerStats is Inspect with the dead letters counted wherever the process keeps them.
func (q *Queues) BrokerStats(ctx context.Context, name string) (core.QueueStats, error) {
	process, err := q.Process(name)
	if err != nil {
		return core.QueueStats{}, err
	}
	stats, err := q.Inspect(ctx, name)
	if err == nil {
		stats.Dead, err = q.CountDead(ctx, process, stats.Dead)
	}
	return stats, err
}

// ErrNoCounts is errors.ErrUnsupported for a driver that is not a core.Inspector.
var ErrNoCounts = Errorf(errors.ErrUnsupported, "the transport cannot count the jobs of a queue")

// Inspect asks the broker of a process for the size of its queue.
func (q *Queues) Inspect(ctx context.Context, name string) (core.QueueStats, error) {
	process, err := q.Process(name)
	if err != nil {
		return core.QueueStats{}, err
	}
	return q.InspectQueue(ctx, process)
}

// InspectQueue is Inspect for one of the results of WithPrevious.
func (q *Queues) InspectQueue(ctx context.Context, process *config.Process) (core.QueueStats, error) {
	driver, err := q.connections.CurrentDriver(process.Transport)
	if err != nil {
		return core.QueueStats{}, err
	}
	inspector, ok := driver.(core.Inspector)
	if !ok {
		return core.QueueStats{}, ErrNoCounts
	}
	return inspector.Inspect(ctx, q.Binding(process))
}

// CountDead counts a process's dead letters. own is the count of its own transport.
func (q *Queues) CountDead(ctx context.Context, process *config.Process, own *int64) (*int64, error) {
	store, err := q.ExternalDeadStore(process)
	switch {
	case process.DeadLetter.Driver == supervision.DeadLogOnly, errors.Is(err, ErrEmbedded):
		return nil, nil
	case err != nil:
		return nil, err
	case store == nil:
		return own, nil
	}
	n, err := store.Count(ctx)
	if err != nil {
		return nil, err
	}
	return &n, nil
}

// Recount removes from a broker's counts the messages that features know will not run, and counts
// the jobs that a limit or breaker has postponed as ready. It returns how many of the delayed jobs wait
// for a retry, or nil if that is unknown. After a store error the broker's counts stand.
func (q *Queues) Recount(ctx context.Context, process string, stats *core.QueueStats) (retrying *int64) {
	valueOf := func(n *int64) int64 { return *cmp.Or(n, new(int64)) }
	delayed := valueOf(stats.Delayed)
	ready := valueOf(stats.Ready)
	retrying = q.removeCancelled(ctx, process, stats)
	q.countWaiting(ctx, process, stats, DelayedCounts{
		Recounted: delayed - valueOf(stats.Delayed),
		Promoted:  max(valueOf(stats.Ready)-ready, 0),
		Retrying:  valueOf(retrying),
	})
	return retrying
}

func (q *Queues) countWaiting(ctx context.Context, process string, stats *core.QueueStats, counts DelayedCounts) {
	ctx, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()
	for _, a := range q.features.list {
		if a.Jobs.Waiting != nil {
			a.Jobs.Waiting(ctx, process, stats, counts)
		}
	}
}

func (q *Queues) removeCancelled(ctx context.Context, process string, stats *core.QueueStats) (retrying *int64) {
	ctx, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()
	for _, a := range q.features.list {
		if a.Jobs.Recount != nil {
			a.Jobs.Recount(ctx, process, stats)
		}
	}
	for _, a := range q.features.list {
		if a.Jobs.Reconcile != nil {
			return a.Jobs.Reconcile(ctx, process, stats)
		}
	}
	return nil
}
