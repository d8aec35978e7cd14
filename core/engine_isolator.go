package core

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

const (
	// isolationRetryDelay keeps the gate closed after a failed isolation. The job is redelivered at
	// once, and would otherwise fail in a busy loop.
	isolationRetryDelay = time.Second
	// drainTime is how long all engines wait for the running jobs to end. Those with longer jobs then wait alone.
	drainTime = 3 * time.Second
	// turnInterval is how often waiting suspects ask for the gate.
	turnInterval = 100 * time.Millisecond
)

var errNotAdmitted = errors.New("the job has to wait")

// isolator starts a suspected poison job while nothing else is in flight in the OS process. It stores
// an incremented crash count first, so a crash is counted without any code running after it. Every
// other outcome restores the count.
//
// It gets a job only after the sequencer and the stages have let it start, so that the gate is
// never closed for a job that waits. Once the job is alone, the stages are asked again.
type isolator struct {
	isolatorLinks
	events *emitter
	gate   *suspectgate.Gate
	member *suspectgate.Member
	woken  chan struct{} // capacity 1
	// parked counts the suspects that wait while the engine may fetch.
	parked atomic.Int64

	mu      sync.Mutex
	closed  bool
	waiting []*task    // they have yet to get the gate
	next    *isolation // set until run takes it
}

type isolatorLinks struct {
	engine          isolatorEngine
	queue           *slotQueue
	replaceDelivery func(*task, *Delivery)
	report          func(operation, error)
	admitter        isolatorAdmitter
	isHalted        func() bool
}

// isolatorAdmitter lists the methods of the admitter that the isolator calls.
type isolatorAdmitter interface {
	readmit(context.Context, *task) *Wait
	takeBack(*task)
}

// isolatorEngine lists the methods of Engine that the isolator calls.
type isolatorEngine interface {
	decide(*task, Decision)
	requeue([]*task)
	onLoadChange()
}

// isolation is a task for which the gate was closed.
type isolation struct {
	task  *task
	alone <-chan struct{} // closed when nothing else is in flight
}

// take closes the gate for a task, or keeps it for its turn. It reports false if the gate is closed for
// another job, or the engine is stopping.
func (i *isolator) take(t *task) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.closed || i.member.IsClosed() {
		return false
	}
	t.moveTo(phaseIsolating)
	i.waiting = append(i.waiting, t)
	i.parked.Add(1)
	i.askForGateLocked()
	notify.Wake(i.woken)
	return true
}

func (i *isolator) askForGateLocked() {
	if i.closed || len(i.waiting) == 0 || !i.member.TryHold() {
		return
	}
	t := i.waiting[0]
	i.waiting = slices.Delete(i.waiting, 0, 1)
	i.parked.Add(-1)
	t.isolationDone = make(chan struct{}, 1)
	t.hasGate.Store(true)
	i.next = &isolation{task: t, alone: i.gate.Close()}
}

// withdraw implements withdrawer.
func (i *isolator) withdraw(match func(*task) bool) []*task {
	i.mu.Lock()
	defer i.mu.Unlock()
	tasks := extract(&i.waiting, match)
	i.parked.Add(-int64(len(tasks)))
	return tasks
}

// run isolates tasks until ctx ends. A task that has started is awaited until quit is closed.
func (i *isolator) run(ctx context.Context, quit <-chan struct{}, source Source) {
	for {
		isStopping := ctx.Err() != nil
		next := i.takeNext(isStopping)
		switch {
		case next != nil:
			i.isolate(ctx, quit, source, next)
		case isStopping:
			i.engine.requeue(i.withdraw(everyTask))
			return
		case i.parked.Load() == 0:
			notify.Wait(ctx, i.woken)
		default:
			i.tendWaiting()
			wait.Sleep(ctx, turnInterval)
		}
	}
}

// takeNext returns nil unless a task has the gate.
func (i *isolator) takeNext(isStopping bool) *isolation {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.closed = isStopping
	i.askForGateLocked()
	next := i.next
	i.next = nil
	return next
}

// tendWaiting gives up the waiting tasks that cannot start any more, and has others fetched in place of the rest.
func (i *isolator) tendWaiting() {
	i.engine.requeue(i.withdraw((*task).isObstructed))
	i.engine.onLoadChange()
}

// isolate keeps the gate until a task has ended, or has been alone for long enough.
func (i *isolator) isolate(ctx context.Context, quit <-chan struct{}, source Source, next *isolation) {
	t := next.task
	limit := t.isolationTime()
	i.events.emitTask(eventkind.Suspect, t, func(ev *Event) { ev.N = t.found + t.recoveries })
	began := time.Now()
	var err error
	if i.awaitAlone(ctx, next) {
		// A limit that has admitted the task once is likely to do so again within the time that has passed since.
		patience := min(drainTime+time.Since(began), suspectgate.LongestRest)
		err = i.begin(ctx, source, t, time.Now().Add(patience))
	} else {
		i.engine.decide(t, released())
	}
	if errors.Is(err, errNotAdmitted) {
		i.gate.Open()
		t.hasGate.Store(false)
		t.isolationDone = nil
		i.admitter.takeBack(t)
		return
	}
	select {
	case <-t.isolationDone:
	case <-time.After(limit):
	case <-quit:
	}
	if err != nil {
		i.report(operationReceive, err)
		wait.Sleep(ctx, isolationRetryDelay)
	}
	i.gate.Open()
	t.hasGate.Store(false)
}

// awaitAlone reports false if the task cannot start any more. An engine that the gate has been narrowed to stays
// empty, so there are at most as many rounds as engines.
func (i *isolator) awaitAlone(ctx context.Context, next *isolation) bool {
	t := next.task
	for alone := next.alone; ; alone = i.gate.Close() {
		select {
		case <-alone:
			return ctx.Err() == nil && !t.isLost()
		case <-t.delivery.Lost:
			return false
		case <-ctx.Done():
			return false
		case <-time.After(drainTime):
		}
		if !i.awaitLongJobs(ctx, t) {
			return false
		}
	}
}

// awaitLongJobs lets the engines without a running job go on, until the others have none either.
func (i *isolator) awaitLongJobs(ctx context.Context, t *task) bool {
	i.parked.Add(1)
	defer i.parked.Add(-1)
	drained := i.gate.Narrow()
	for !notify.IsClosed(drained) {
		i.tendWaiting()
		if !wait.Sleep(ctx, turnInterval) || t.isObstructed() {
			return false
		}
	}
	return true
}

// begin starts or decides a task that is alone. It returns an error if the source has failed. With errNotAdmitted,
// the task is still the caller's.
func (i *isolator) begin(ctx context.Context, source Source, t *task, deadline time.Time) error {
	mayStart, err := i.awaitAdmission(ctx, t, deadline)
	if !mayStart {
		return err
	}
	err = i.countCrash(ctx, source, t)
	if errors.Is(err, ErrStale) {
		t.stale = true
		err = nil
	}
	if err != nil || t.stale || t.replaced {
		i.engine.decide(t, released())
		return err
	}
	// This calls no stage unless the broker was slow.
	mayStart, err = i.awaitAdmission(ctx, t, deadline)
	if mayStart {
		i.queue.push(slotWork{task: t})
	}
	return err
}

// awaitAdmission checks a task just before its start, and decides one that must not run. It returns errNotAdmitted
// if the task would have to wait beyond the deadline.
func (i *isolator) awaitAdmission(ctx context.Context, t *task, deadline time.Time) (mayStart bool, _ error) {
	for {
		refusal := i.admitter.readmit(ctx, t)
		decision, isObstructed := t.obstacle()
		switch {
		case isObstructed:
			i.engine.decide(t, decision)
			return false, nil
		case t.staged && t.rejected != nil:
			i.engine.decide(t, rejected(t, t.rejected))
			return false, nil
		case i.isHalted(), ctx.Err() != nil:
			i.engine.decide(t, released())
			return false, nil
		case refusal == nil:
			return true, nil
		case refusal.Retry >= time.Until(deadline):
			return false, errNotAdmitted
		}
		wait.Sleep(ctx, min(max(refusal.Retry, time.Millisecond), turnInterval))
	}
}

// countCrash stores the envelope with its crash count incremented. If the delivery already includes
// the increment, it only records the start.
func (i *isolator) countCrash(ctx context.Context, source Source, t *task) error {
	if t.restoreBody != nil {
		if marker, ok := source.(AloneMarker); ok && t.delivery.Charged {
			return marker.MarkAlone(ctx, t.delivery)
		}
		return nil
	}
	counter, ok := source.(Isolator)
	if !ok {
		return nil
	}
	if err := fault.At(fault.EngineIsolating); err != nil {
		return err
	}
	d, err := counter.Isolate(ctx, t.delivery, t.countedBody())
	if err != nil {
		return err
	}
	if d == nil { // the counted job arrives as a separate delivery
		t.replaced = true
		return nil
	}
	t.restoreBody = t.delivery.Body
	if t.delivery.Foreign { // its body may be null, and a driver takes Settlement.Next for an envelope
		t.restoreBody = t.job.Append(nil)
	}
	i.replaceDelivery(t, d)
	return nil
}
