package core

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/notify"
)

// Reserver is a Pool that sets a worker aside before a job starts. Its jobs wait for a worker
// in admission, and not inside Handle. Callers of Reserve are served in order, before TryReserve.
type Reserver interface {
	// Reserve waits for an idle worker. It returns nil when ctx ends.
	Reserve(ctx context.Context) Reservation
	// TryReserve returns an idle worker, or nil.
	TryReserve() Reservation
}

// Reservation is a worker that is set aside for one job.
type Reservation interface {
	// Release returns an unused worker to its pool.
	Release()
}

// TakeReservation hands the worker that was reserved for the running job over to Pool.Handle.
// It returns nil if there is none, or if it was taken before.
func TakeReservation(ctx context.Context) Reservation {
	if t, ok := ctx.Value(runKey{}).(*task); ok && t.admissionState != nil {
		if r := t.reservation.Swap(nil); r != nil {
			return *r
		}
	}
	return nil
}

func (t *task) releaseWorker() {
	if r := t.reservation.Swap(nil); r != nil {
		(*r).Release()
	}
}

// poolWaiter connects one engine's waiting tasks to a pool.
type poolWaiter struct {
	Reserver
	wait   Wait
	wanted chan struct{} // capacity 1: a task waits for this pool
}

func (p *poolWaiter) key() waitKey { return waitKey{key: p.wait.Key, pool: p} }

// reservingPools returns the pools that are Reservers, by pattern.
func reservingPools(view *RegistryView) map[string]*poolWaiter {
	pools := map[string]*poolWaiter{}
	for _, pattern := range view.types {
		if pool, ok := view.pools[pattern].(Reserver); ok {
			p := &poolWaiter{Reserver: pool, wait: Wait{Reason: "no free worker"}, wanted: make(chan struct{}, 1)}
			if len(view.types) > 1 { // jobs of the other types can start
				p.wait.Key = pattern
			}
			pools[pattern] = p
		}
	}
	return pools
}

// reserveWorker gives a task its pool's worker, or marks it as waiting and reports false.
func (a *admitter) reserveWorker(t *task) bool {
	pool := a.pools[t.pattern]
	if pool == nil || t.reservation.Load() != nil {
		return true
	}
	if r := pool.TryReserve(); r != nil {
		t.reservation.Store(&r)
		return true
	}
	t.wait, t.waitsFor = &pool.wait, pool.key()
	return false
}

// reserveLoop obtains workers for the tasks that wait for a pool.
func (a *admitter) reserveLoop(ctx context.Context, pool *poolWaiter) {
	for notify.Wait(ctx, pool.wanted) {
		if r := pool.Reserve(ctx); r != nil && !a.assignWorker(pool, r) {
			r.Release()
		}
	}
}

// assignWorker gives r to the first waiting task, which is then admitted again.
func (a *admitter) assignWorker(pool *poolWaiter, r Reservation) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	q := a.waits.queues[pool.key()]
	if q == nil {
		return false
	}
	t := a.waits.takeFirst(q, 1)[0]
	t.reservation.Store(&r)
	a.ready = slices.Insert(a.ready, 0, t)
	if notify.Wake(a.wake); len(q.tasks) > 0 {
		notify.Wake(pool.wanted)
	}
	return true
}
