package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
)

const (
	maxAdmitBatch = 512
	// admissionTTL is how long an admitted job may wait for a slot. After that it is admitted
	// again, so that limits and cancellation hold at the real start.
	admissionTTL = 100 * time.Millisecond
	// waitRecheckInterval is how often waiting jobs are checked for cancellation and deadlines.
	waitRecheckInterval = 100 * time.Millisecond
	// healthInterval is how often an idle engine checks its stages.
	healthInterval = 2 * time.Second
)

// admitter decides when jobs start. It comes after the sequencer, so a job that waits here keeps
// its position among the jobs of its key. Only an engine with stages or reserving pools runs its
// goroutines.
//
//	add ─► pending ─► stages ─► enqueue ─► queue ─► slot ─► confirm ─► handler
//	          ▲          │                                     │
//	          └─ waits ◄─┴──────────── returned ◄──────────────┘
type admitter struct {
	admitterLinks
	settings       *settings
	events         *emitter
	stages         *stageSet
	poolsByPattern map[string]*poolWaiter

	woken     chan struct{} // capacity 1
	admitted  atomic.Int64  // tasks that have passed the stages and are not decided
	starved   atomic.Bool   // run has no capacity and waits for admitted to fall
	roundTrip flow.RoundTrip
	// load is the wait list's load at the last recheck. run writes it, and the budget reads it without a lock.
	load atomic.Pointer[flow.WaitLoad]

	// admitting keeps the calls of Stage.Admit apart, because the isolator's goroutine makes some. It guards the next two fields.
	admitting sync.Mutex
	// contended is set if a stage other than the last one refused a job of the previous batch. The stages then
	// see the next batch one after another.
	contended bool
	// calls has the latest Admit of each stage.
	calls []stageCall

	// Owned by run.
	slowBatches                      int // consecutive admissions that took longer than admissionTTL
	unevenBatches                    int // consecutive admissions with an answer that was stale at their end
	lastBatchTime                    time.Duration
	stagesCalledAt, waitsRecheckedAt time.Time
	waitersEmittedAt                 time.Time

	mu sync.Mutex
	// The pending tasks wait to be presented to the stages.
	pending []*task
	// The returned tasks were admitted and could not start. The stages release their resources, and then they
	// are pending again.
	returned []*task
	// inStages lists the tasks of the stage call in progress, so that withdraw can mark them.
	inStages []*task
	waits    waitList
	standby  standby
	closed   bool
}

type admitterLinks struct {
	engine    admitterEngine
	report    func(operation, error)
	interrupt func()
}

// admitterEngine lists the methods of Engine that the admitter calls.
type admitterEngine interface {
	budget() flow.Budget
	isHaltedOrGateClosed() bool
	storesPostponedEnvelope() bool
	mustKeepOrder() bool
	requeuesInPlace() bool
	Running() int
	limitKeys(map[string]int)
	onLoadChange()
	enqueue([]*task)
	decide(*task, Decision)
	keepOrder(*task) bool
	requeue([]*task)
	requeueSurplus([]*task)
	requeueUnstarted()
}

func (a *admitter) isNeeded() bool { return len(a.stages.list) > 0 || len(a.poolsByPattern) > 0 }

// add takes tasks to present to the stages.
func (a *admitter) add(tasks []*task) { a.appendTo(&a.pending, tasks) }

// takeBack takes a task that was admitted and cannot start after all.
func (a *admitter) takeBack(t *task) {
	a.vacate(t)
	a.appendTo(&a.returned, []*task{t})
}

func (a *admitter) appendTo(list *[]*task, tasks []*task) {
	moveAll(tasks, phasePending)
	a.mu.Lock()
	closed := a.closed
	if !closed {
		*list = append(*list, tasks...)
	}
	a.mu.Unlock()
	if closed {
		a.engine.requeue(tasks)
	}
	a.wake()
}

func (a *admitter) wake() { notify.Wake(a.woken) }

// run admits tasks until ctx ends, and then requeues the remaining ones.
func (a *admitter) run(ctx context.Context) {
	a.stages.attach(a.wakeKey)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		a.releaseReturned(ctx)
		capacity := a.capacity()
		if a.engine.isHaltedOrGateClosed() {
			a.engine.requeueUnstarted()
			capacity = 0 // a task that was added meanwhile could overtake the requeued ones
		}
		batch := a.nextBatch(capacity)
		if len(batch) > 0 || time.Since(a.stagesCalledAt) >= healthInterval {
			a.admitBatch(ctx, batch)
		}
		a.recheckWaits(ctx)
		if len(batch) > 0 {
			continue
		}
		timer.Reset(a.idleTime(capacity))
		select {
		case <-a.woken:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.engine.requeueUnstarted()
}

// wakeKey makes the jobs that wait for a stage's key try again.
func (a *admitter) wakeKey(stage int, key string) {
	a.mu.Lock()
	a.waits.wake(waitKey{stage: stage, key: key})
	a.waits.wake(waitKey{stage: stage, key: key, stay: true})
	a.mu.Unlock()
	a.wake()
}

// capacity is how many more jobs the slots can start soon.
func (a *admitter) capacity() int {
	window := a.engine.budget().Window
	// starved is set before admitted is read. In the other order, a vacate could lower admitted after
	// the read, find starved unset and wake nobody. In this order, it causes at most a needless wake-up.
	a.starved.Store(true)
	free := max(window-int(a.admitted.Load()), 0)
	a.starved.Store(free == 0)
	return min(free, maxAdmitBatch)
}

// nextBatch takes the waiting tasks that are due, and then new ones.
func (a *admitter) nextBatch(capacity int) []*task {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.standby.noteCapacity(capacity, now)
	batch := a.waits.takeDue(now, capacity)
	n := min(capacity-len(batch), len(a.pending))
	// These come on top of the capacity, or they could keep the new tasks from ever being presented.
	batch = append(batch, a.waits.takeMoreUrgent(a.pending[:n])...)
	batch = append(batch, a.pending[:n]...)
	a.pending = slices.Delete(a.pending, 0, n)
	a.beginCallLocked(batch)
	return batch
}

func (a *admitter) beginCallLocked(tasks []*task) {
	moveAll(tasks, phaseAdmitting)
	a.inStages = slices.Clone(tasks)
}

// endCall ends a stage call. It moves the tasks that were refused to the wait list, requeues those
// that were withdrawn, and returns the others.
func (a *admitter) endCall(tasks []*task) (others []*task) {
	for _, t := range tasks {
		if t.wait != nil {
			t.releaseWorker()
		}
	}
	a.markKeyWaits(tasks)
	var withdrawn []*task
	now := time.Now()
	a.mu.Lock()
	a.inStages = nil
	for _, t := range tasks {
		switch {
		case t.withdrawn:
			withdrawn = append(withdrawn, t)
		case t.wait != nil:
			a.waits.add(t, now)
		default:
			others = append(others, t)
		}
	}
	a.mu.Unlock()
	a.engine.requeue(withdrawn)
	return others
}

func (a *admitter) idleTime(capacity int) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.waits.load.Resting:
		return min(time.Until(a.standby.restUntil), waitRecheckInterval)
	case len(a.waits.queues) == 0:
		return healthInterval
	case capacity == 0:
		return waitRecheckInterval
	}
	return min(time.Until(a.waits.nextDue), waitRecheckInterval)
}

// confirm is the last check of a task that has a slot, and is called by its worker. If it reports
// false, the worker has given the task up.
func (a *admitter) confirm(t *task) bool {
	decision, decided := t.obstacle()
	if fault.At(fault.EngineDispatched) != nil {
		decision, decided = released(), true
	}
	if decided {
		a.engine.decide(t, decision)
		return false
	}
	// The batcher and the isolator have just checked their jobs, and cannot take one back.
	if t.batch != nil || t.isIsolated() {
		mayBegin := a.stages.begin(t)
		if !mayBegin {
			a.engine.decide(t, released())
		}
		return mayBegin
	}
	if !a.stages.reassign(t) && !t.isAdmissionStale() && a.reserveWorker(t) && a.stages.begin(t) {
		return true
	}
	a.takeBack(t)
	return false
}

func (t *task) isAdmissionStale() bool {
	return t.admissionState != nil && t.admitted && time.Since(t.admittedAt) > admissionTTL
}

// vacate frees the capacity and the pool worker of a task. It is called by the task's owner.
func (a *admitter) vacate(t *task) {
	if t.admissionState == nil {
		return
	}
	t.releaseWorker()
	if !t.admitted {
		return
	}
	t.admitted = false
	a.admitted.Add(-1)
	if a.starved.Load() {
		a.wake()
	}
}

// releaseReturned releases the resources of the returned tasks, and queues them again.
func (a *admitter) releaseReturned(ctx context.Context) {
	a.mu.Lock()
	tasks := a.returned
	a.returned = nil
	a.beginCallLocked(tasks)
	a.mu.Unlock()
	if len(tasks) == 0 {
		return
	}
	a.stages.release(ctx, 0, tasks)
	again := slices.DeleteFunc(a.endCall(tasks), a.engine.keepOrder)
	moveAll(again, phasePending)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending = slices.Insert(a.pending, 0, again...)
	a.waits.retryNow() // they may have waited for those resources
}

// withdraw implements withdrawer. The tasks of a stage call are requeued when it ends.
func (a *admitter) withdraw(match func(*task) bool) []*task {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.inStages {
		t.withdrawn = t.withdrawn || match(t)
	}
	return slices.Concat(a.waits.removeIf(match), extract(&a.returned, match), extract(&a.pending, match))
}

// hasPending reports whether tasks wait for the slots to have capacity.
func (a *admitter) hasPending() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.pending) > 0
}
