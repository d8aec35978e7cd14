package core

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

const (
	// maxWorkerWait is how long a job waits for a pool's worker before other hosts may have it.
	maxWorkerWait = 300 * time.Millisecond
	// maxSlotWait is how long the slots may have no capacity before other hosts may have the jobs that are due to try again.
	maxSlotWait = flow.StallTicks * prefetchTick
	// spareTime is how long a free worker is kept for a job that is being fetched.
	spareTime = 250 * time.Millisecond
	// maxRest limits a rest, because the queue or the limit may change meanwhile.
	maxRest = 5 * time.Second
)

// standby keeps an engine from holding waiting jobs that it cannot start soon.
// It applies where a requeued job keeps its place in the queue. The admitter's lock guards it.
//
// If other processes keep the pool busy, the engine requeues its jobs and fetches on demand: it reserves a
// worker first, and then fetches one job for it. It thus keeps its turn in the pool. It fetches ahead again
// when its queue is empty, its slots are full, or workers become free quickly.
//
// After a Wait with Requeue, the engine requeues its jobs and rests until the wait ends.
//
// A waiting job tries again only if a slot could start it. So if long jobs take all slots, the engine requeues it.
type standby struct {
	// fullSince is the time since which the slots have had no capacity, or zero.
	fullSince time.Time

	// The spares are workers that wait for their jobs, the oldest first.
	spares []*spare
	// grants counts the workers that were reserved on demand since grantsSince.
	grants      int
	grantsSince time.Time

	restUntil time.Time
	// requeued describes the jobs that began the rest, so that operators still see its reason.
	requeued []snapshot.Waiter
}

type spare struct{ jobrun.Reservation }

// updateStandby begins a standby or ends a rest.
func (a *admitter) updateStandby() {
	if !a.engine.requeuesInPlace() {
		return
	}
	now := time.Now()
	a.mu.Lock()
	tasks := slices.Concat(a.beginDemandLocked(now), a.updateRestLocked(now), a.removeBlockedLocked(now))
	a.publishLoadLocked()
	a.mu.Unlock()
	if len(tasks) > 0 {
		// A Receive in progress would take the jobs straight back.
		a.interrupt()
		a.engine.requeueSurplus(tasks)
	}
}

// beginDemandLocked returns the tasks that have waited too long for the engine's only pool.
func (a *admitter) beginDemandLocked(now time.Time) []*task {
	for _, pool := range a.poolsByPattern {
		q := a.waits.queues[waitKey{pool: pool}]
		if q != nil && now.Sub(q.tasks[0].waitingSince) >= maxWorkerWait {
			a.waits.load.OnDemand = true
			a.waits.load.Demand = len(a.standby.spares)
			return a.waits.takeFirst(q, len(q.tasks))
		}
	}
	return nil
}

// updateRestLocked returns the tasks that begin a rest.
func (a *admitter) updateRestLocked(now time.Time) []*task {
	if !now.Before(a.standby.restUntil) {
		a.waits.load.Resting = false
		a.standby.requeued = nil
	}
	for stage := range a.stages.list {
		q := a.waits.queues[waitKey{stage: stage}]
		if q == nil || !q.tasks[0].wait.Requeue || q.due.Sub(now) < waitRecheckInterval {
			continue
		}
		a.waits.load.Resting = true
		a.standby.restUntil = now.Add(min(q.due.Sub(now), maxRest))
		for _, t := range q.tasks {
			a.standby.requeued = append(a.standby.requeued, t.waiter())
		}
		return a.waits.takeFirst(q, len(q.tasks))
	}
	return nil
}

// noteCapacity keeps fullSince current.
func (s *standby) noteCapacity(capacity int, now time.Time) {
	if capacity > 0 {
		s.fullSince = time.Time{}
	} else if s.fullSince.IsZero() {
		s.fullSince = now
	}
}

// removeBlockedLocked returns the tasks that only the lack of a slot keeps from trying again.
func (a *admitter) removeBlockedLocked(now time.Time) []*task {
	fullSince := a.standby.fullSince
	if fullSince.IsZero() || now.Sub(fullSince) < maxSlotWait {
		return nil
	}
	return a.waits.remove(func(q *waitQueue, _ int, _ *task) bool { return q.pool == nil && !now.Before(q.due) })
}

// keepSpare takes a worker for which no task waits, and reports false unless the engine fetches on demand.
func (a *admitter) keepSpare(pool *poolWaiter, reservation jobrun.Reservation) bool {
	defer a.engine.onLoadChange()
	a.mu.Lock()
	defer a.mu.Unlock()
	load := &a.waits.load
	if !load.OnDemand {
		return false
	}
	kept := &spare{reservation}
	a.standby.spares = append(a.standby.spares, kept)
	time.AfterFunc(spareTime, func() { a.expireSpare(kept) })

	slots := a.engine.budget().Slots
	isQuick := a.standby.countGrant(time.Now()) > slots
	fillsSlots := a.engine.Running()+len(a.standby.spares) >= slots
	load.Demand++
	load.OnDemand = !isQuick && !fillsSlots
	if load.OnDemand {
		notify.Wake(pool.wanted)
	}
	a.publishLoadLocked()
	return true
}

// countGrant returns the number of recent grants, this one included.
func (s *standby) countGrant(now time.Time) int {
	if now.Sub(s.grantsSince) > spareTime {
		s.grants = 0
		s.grantsSince = now
	}
	s.grants++
	return s.grants
}

// expireSpare returns a worker to its pool if no job has come for it.
func (a *admitter) expireSpare(expired *spare) {
	a.mu.Lock()
	i := slices.Index(a.standby.spares, expired)
	if i >= 0 {
		a.standby.spares = slices.Delete(a.standby.spares, i, i+1)
		a.waits.load.OnDemand = false
	}
	a.mu.Unlock()
	if i >= 0 {
		expired.Release()
		a.wake()
	}
}

// takeSpare returns nil if no worker waits for a job.
func (a *admitter) takeSpare() jobrun.Reservation {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.standby.spares) == 0 {
		return nil
	}
	first := a.standby.spares[0]
	a.standby.spares = a.standby.spares[1:]
	return first.Reservation
}

// meetDemand counts fetched jobs against the demand, before the fetcher reads the budget again.
func (a *admitter) meetDemand(jobs int) {
	if !a.load.Load().OnDemand {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waits.load.Demand = max(a.waits.load.Demand-jobs, 0)
	a.publishLoadLocked()
}
