package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

const (
	maxAdmitBatch = 512
	// admissionTTL is how long an admitted job may wait for a slot. After that it is admitted
	// again, so that limits and cancellation hold at the real start.
	admissionTTL = 100 * time.Millisecond
	// maxSlowRepeats is how many slow admissions in a row are repeated. After that the stores
	// count as slow rather than stalled, and jobs start anyway.
	maxSlowRepeats = 3
	// reviewInterval is how often waiting jobs are checked for cancellation and deadlines.
	reviewInterval = 100 * time.Millisecond
	// healthInterval is how often an idle engine checks its stages.
	healthInterval = 2 * time.Second
)

// admitter decides when jobs start. It sits between the sequencer and the slots, so a
// job that waits here keeps its place. An engine without stages or reserving pools has none.
//
//	offer ─► ready ─► stages ─► task queue ─► slot ─► mayStart ─► handler
//	           ▲         │                               │
//	           └─ waits ◄┴────────── returned ◄──────────┘
//
// One goroutine runs loop. Its mu is never held together with another lock of the engine.
type admitter struct {
	e      *Engine
	wake   chan struct{} // capacity 1
	budget int           // most jobs that wait beyond the fetch window
	pools  map[string]*poolWaiter

	admitted atomic.Int64 // tasks that are queued for a slot or running
	starved  atomic.Bool  // loop has tasks and waits for admitted to fall
	extra    atomic.Int64 // waiting jobs that do not count against the fetch window
	stalled  atomic.Bool  // every job would wait, so nothing is prefetched

	// Owned by loop.
	contended                       bool // in the last batch, a stage other than the last refused a job
	reserved                        int  // prefetch for waiting jobs
	slowBatches                     int  // consecutive admissions that took longer than admissionTTL
	checkedAt, reviewedAt, waitedAt time.Time

	mu       sync.Mutex
	ready    []*task // to be presented to the stages
	returned []*task // admitted, but unable to start
	inStages []*task // used by a stage call, so they cannot be drained
	waits    waitList
	closed   bool
}

func newAdmitter(e *Engine) *admitter {
	a := &admitter{e: e, wake: make(chan struct{}, 1), pools: reservingPools(e.cfg.Handlers)}
	if len(e.stages) == 0 && len(a.pools) == 0 {
		return nil
	}
	return a
}

func (a *admitter) start(ctx context.Context) {
	e := a.e
	if a.budget = max(e.Concurrency(), 16); e.caps.NoPrefetch || e.prefetch.fixed {
		a.budget = e.Concurrency() / 2 // the broker sends no replacement for a waiting job
	}
	a.attachStages()
	e.background.Go(func() { a.loop(ctx) })
	for _, pool := range a.pools {
		e.background.Go(func() { a.reserveLoop(ctx, pool) })
	}
	if holder, ok := e.source.(RetryHolder); ok && slices.ContainsFunc(e.stages, func(s *Stage) bool { return s.Cancelled != nil }) {
		e.background.Go(func() { e.expediteLoop(ctx, holder) })
	}
}

// offer passes on tasks that their ordering lets start.
func (e *Engine) offer(tasks ...*task) { e.enqueue(e.sendToAdmission(tasks)) }

// sendToAdmission returns the tasks to which no stage applies.
func (e *Engine) sendToAdmission(tasks []*task) (others []*task) {
	isStaged := func(t *task) bool { return t.staged }
	if !slices.ContainsFunc(tasks, isStaged) {
		return tasks
	}
	staged := make([]*task, 0, len(tasks))
	for _, t := range tasks {
		if t.staged {
			staged = append(staged, t)
		} else {
			others = append(others, t)
		}
	}
	e.admitter.add(&e.admitter.ready, staged...)
	return others
}

// add appends tasks to ready or returned.
func (a *admitter) add(list *[]*task, tasks ...*task) {
	a.mu.Lock()
	closed := a.closed
	if !closed {
		*list = append(*list, tasks...)
	}
	a.mu.Unlock()
	if notify.Wake(a.wake); closed {
		a.e.releaseAll(tasks)
	}
}

func (a *admitter) loop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		a.takeBack(ctx)
		capacity, halted := a.capacity()
		if halted {
			a.requeueAll()
			capacity = 0 // a task offered meanwhile could overtake the requeued ones
		}
		batch := a.nextBatch(capacity)
		if len(batch) > 0 || time.Since(a.checkedAt) >= healthInterval {
			a.admit(ctx, batch)
		}
		if a.review(ctx); len(batch) > 0 {
			continue
		}
		timer.Reset(a.idleTime(capacity))
		select {
		case <-a.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.requeueAll()
}

// capacity is how many more jobs the slots can start soon.
func (a *admitter) capacity() (n int, halted bool) {
	e := a.e
	e.mu.Lock()
	window, halted := e.windowLocked(), e.haltedLocked()
	e.mu.Unlock()
	a.starved.Store(true) // before the load, or a concurrent vacate could miss it
	if n = window - int(a.admitted.Load()); n > 0 {
		a.starved.Store(false)
	}
	return min(max(n, 0), maxAdmitBatch), halted || e.gate.isClosed()
}

// nextBatch takes the waiting tasks that are due, and then new ones.
func (a *admitter) nextBatch(capacity int) []*task {
	a.mu.Lock()
	defer a.mu.Unlock()
	batch := a.waits.takeDue(time.Now(), capacity)
	n := min(capacity-len(batch), len(a.ready))
	a.inStages = append(batch, a.ready[:n]...)
	a.ready = slices.Delete(a.ready, 0, n)
	return slices.Clone(a.inStages)
}

func (a *admitter) idleTime(capacity int) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case len(a.waits.queues) == 0:
		return healthInterval
	case capacity == 0:
		return reviewInterval
	}
	return min(time.Until(a.waits.nextDue), reviewInterval)
}

// mayStart is the last check of a task that has a slot. If it fails, the task leaves the slot.
func (a *admitter) mayStart(t *task) bool {
	switch {
	case t.cancelled.Load():
		a.e.decide(t, cancelled())
		return false
	case t.isolationDone != nil: // it runs alone, so it competes with nothing
		return true
	case t.admitted && time.Since(t.admittedAt) > admissionTTL:
	case a.reserveWorker(t):
		return true
	}
	t.state.Store(taskQueued)
	a.vacate(t)
	a.add(&a.returned, t)
	return false
}

// vacate frees the capacity and the pool worker of a task.
func (a *admitter) vacate(t *task) {
	t.releaseWorker()
	if t.admitted {
		t.admitted = false
		if a.admitted.Add(-1); a.starved.Load() {
			notify.Wake(a.wake)
		}
	}
}

// takeBack releases the resources of the returned tasks, and queues them again.
func (a *admitter) takeBack(ctx context.Context) {
	a.mu.Lock()
	tasks := a.returned
	a.returned, a.inStages = nil, slices.Clone(tasks)
	a.mu.Unlock()
	if len(tasks) == 0 {
		return
	}
	a.release(ctx, 0, tasks)
	stale := slices.DeleteFunc(a.park(tasks), a.e.holdBack)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ready = slices.Insert(a.ready, 0, stale...)
	a.waits.retryNow() // they may have waited for those resources
}

// park ends a stage call. It moves the tasks that wait to the wait list and returns the others.
func (a *admitter) park(tasks []*task) (others []*task) {
	for _, t := range tasks {
		if t.wait != nil {
			t.releaseWorker()
			a.e.decRunnable(t.flow)
		}
	}
	var revoked []*task
	now := time.Now()
	a.mu.Lock()
	a.inStages = nil
	for _, t := range tasks {
		switch {
		case t.revoked:
			revoked = append(revoked, t.endWait())
		case t.wait != nil:
			a.waits.add(t, now)
		default:
			others = append(others, t)
		}
	}
	a.mu.Unlock()
	a.e.releaseAll(revoked)
	return others
}

// drain removes the tasks that keep does not want; nil keeps none.
func (a *admitter) drain(keep func(*task) bool) (out []*task) {
	leaves := func(t *task) bool { return keep == nil || !keep(t) }
	collect := func(t *task) bool {
		if !leaves(t) {
			return false
		}
		out = append(out, t)
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	out = a.waits.remove(func(_ *waitQueue, _ int, t *task) bool { return leaves(t) })
	a.returned = slices.DeleteFunc(a.returned, collect)
	a.ready = slices.DeleteFunc(a.ready, collect)
	for _, t := range a.inStages { // after a pause or shutdown, loop drains these itself
		t.revoked = t.revoked || keep != nil && !keep(t)
	}
	slices.SortFunc(out, byArrival)
	return out
}

// hasReady reports whether tasks wait for the slots to have capacity.
func (a *admitter) hasReady() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.ready) > 0
}

// drainReady removes those tasks.
func (a *admitter) drainReady() (out []*task) {
	a.mu.Lock()
	defer a.mu.Unlock()
	out, a.ready = a.ready, nil
	return out
}

// requeueAll requeues the admitter's tasks, with those that wait behind them in order.
func (a *admitter) requeueAll() {
	behind := a.e.sequencer.drain(nil)
	a.e.releaseAll(append(a.drain(nil), behind...))
}
