package core

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// poolWaiter connects one engine's waiting tasks to a pool.
type poolWaiter struct {
	jobrun.Reserver
	wait   Wait
	wanted chan struct{} // capacity 1: a task waits for this pool
}

func (p *poolWaiter) key() waitKey { return waitKey{key: p.wait.Key, pool: p} }

// reservingPools returns the pools that are Reservers, by pattern.
func reservingPools(view *RegistryView) map[string]*poolWaiter {
	pools := map[string]*poolWaiter{}
	for _, pattern := range view.types {
		pool, ok := view.pools[pattern].(jobrun.Reserver)
		if !ok {
			continue
		}
		waiter := &poolWaiter{Reserver: pool, wait: Wait{Reason: "no free worker"}, wanted: make(chan struct{}, 1)}
		if len(view.types) > 1 { // jobs of the other types can start
			waiter.wait.Key = pattern
		}
		pools[pattern] = waiter
	}
	return pools
}

// reserveWorker gives a task its pool's worker, or marks it as waiting and reports false.
func (a *admitter) reserveWorker(t *task) bool {
	pool := a.poolsByPattern[t.pattern]
	if pool == nil {
		return true
	}
	a.stages.issueTickets(t)
	if t.reservation.Load() != nil {
		return true
	}
	reservation := a.takeSpare()
	if reservation == nil {
		reservation = pool.TryReserve()
	}
	if reservation == nil {
		t.wait = &pool.wait
		t.waitsFor = pool.key()
		return false
	}
	t.reservation.Store(&reservation)
	return true
}

func (t *task) releaseWorker() {
	reservation := t.reservation.Swap(nil)
	if reservation != nil {
		(*reservation).Release()
	}
}

// reserveWorkers obtains workers for the tasks that wait for a pool, until ctx ends.
func (a *admitter) reserveWorkers(ctx context.Context, pool *poolWaiter) {
	for notify.Wait(ctx, pool.wanted) {
		reservation := pool.Reserve(ctx)
		if reservation != nil && !a.assignWorker(pool, reservation) && !a.keepSpare(pool, reservation) {
			reservation.Release()
		}
	}
}

// assignWorker gives a worker to the first waiting task, which is then admitted again. It reports
// false if no task waits.
func (a *admitter) assignWorker(pool *poolWaiter, reservation jobrun.Reservation) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	q := a.waits.queues[pool.key()]
	if q == nil {
		return false
	}
	t := a.waits.takeFirst(q, 1)[0]
	t.reservation.Store(&reservation)
	t.moveTo(phasePending)
	a.pending = slices.Insert(a.pending, 0, t)
	a.wake()
	if len(q.tasks) > 0 || a.waits.load.OnDemand {
		notify.Wake(pool.wanted)
	}
	return true
}
