package core

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/loopwatch"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

// fetcher receives deliveries whenever the budget has room, decodes them and passes them on. Its
// goroutine is the only one that calls Receive. It never waits for a job.
type fetcher struct {
	fetcherLinks
	settings *settings
	events   *emitter
	stages   *stageSet
	gate     *suspectgate.Member
	loop     loopwatch.Watch

	woken    chan struct{} // capacity 1
	stalled  atomic.Bool   // the prefetched jobs must be requeued
	bodySize atomic.Int64  // usual bytes per delivery
	arrivals int64         // deliveries so far; owned by run
	// undecoded is set while the latest batch ended with ErrDecodeLater; owned by run.
	undecoded bool
	// held is owned by run.
	held heldLanes
	// options is owned by run.
	options *optionWatch

	// handover is held while a batch is passed on, so that withdraw finds all of it or none. It is
	// taken before the engine's other locks.
	handover sync.Mutex
	holding  bool // a Receive is in progress, or its batch is not passed on yet
	// withdrawn collects the selections of withdraw while holding is set. handOver requeues the tasks of the
	// batch that match one of them.
	withdrawn []func(*task) bool

	mu sync.Mutex
	// cancelReceive ends the latest Receive. run sets it, and any goroutine may call it.
	cancelReceive context.CancelFunc
}

type fetcherLinks struct {
	engine    fetcherEngine
	health    fetcherHealth
	pauseLane func(Lane, time.Duration) bool
}

// fetcherEngine lists the methods of Engine that the fetcher calls.
type fetcherEngine interface {
	budget() flow.Budget
	paceReceives()
	beginReceive() bool
	endReceive([]*task)
	countCrashes(context.Context, []*task)
	assignBulk(*task)
	order([]*task)
	decide(*task, Decision)
	requeue([]*task)
	requeueUnstarted()
	requeuePrefetched()
}

// fetcherHealth lists the methods of health that the fetcher calls.
type fetcherHealth interface {
	isHalted() bool
	report(operation, error)
	fail(error)
}

// run fetches until ctx ends or the source reports a *SetupError.
func (f *fetcher) run(ctx context.Context, source Source) {
	// One attempt per second is a negligible load and notices a recovered broker quickly.
	retry := backoff.Policy{First: 50 * time.Millisecond, Limit: time.Second}
	failures := 0
	for {
		room := f.waitForRoom(ctx, source)
		if room == 0 {
			return
		}
		err := f.fetch(ctx, source, room)
		if ctx.Err() != nil { // the error says nothing about the broker
			return
		}
		if _, final := errors.AsType[*SetupError](err); final {
			f.health.fail(err)
			return
		}
		f.loop.Begin()
		f.health.report(operationReceive, cmp.Or(err, f.held.err()))
		f.loop.End()
		if err == nil {
			failures = 0
			f.engine.paceReceives()
			continue
		}
		failures++
		wait.Sleep(ctx, retry.Delay(failures))
	}
}

// waitForRoom blocks until the engine may fetch. It counts the coming Receive as in flight and
// returns its size, or 0 once ctx has ended.
func (f *fetcher) waitForRoom(ctx context.Context, source Source) int {
	var gatedSince time.Time
	for ctx.Err() == nil {
		// This happens between two Receives, because one in progress would take the jobs straight back.
		if f.stalled.Swap(false) {
			f.engine.requeuePrefetched()
		}
		room := f.engine.budget().Room
		switch {
		case f.health.isHalted():
			f.engine.requeueUnstarted()
			if yielder, ok := source.(Yielder); ok {
				yielder.Yield()
			}
		case f.gate.IsClosed():
			f.engine.requeueUnstarted()
			gatedSince = cmp.Or(gatedSince, time.Now())
			f.waitAtGate(ctx, source, gatedSince)
			continue
		case room > 0 && f.engine.beginReceive():
			return room
		}
		gatedSince = time.Time{}
		notify.Wait(ctx, f.woken)
	}
	return 0
}

// waitAtGate waits for a wake-up. Once the gate has been closed for shortWait, it lets other workers have the
// messages that a broker has pushed here. Doing that at every closure would reorder the queue for nothing.
func (f *fetcher) waitAtGate(ctx context.Context, source Source, since time.Time) {
	returner, isPushed := source.(PrefetchReturner)
	left := shortWait - time.Since(since)
	switch {
	case isPushed && left > 0:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	case isPushed:
		returner.ReturnPrefetched()
	}
	notify.Wait(ctx, f.woken)
}

// fetch receives one batch and passes it on.
func (f *fetcher) fetch(ctx context.Context, source Source, room int) error {
	f.hold()
	interruptible, cancel := f.interruptible(ctx)
	defer cancel()
	deliveries, err := f.receive(interruptible, source, room)
	tasks := f.newTasks(deliveries)
	f.engine.endReceive(tasks)
	faulted := len(tasks) > 0 && fault.At(fault.EngineReceived) != nil
	if faulted || f.mustNotFetch(ctx) {
		f.engine.requeue(tasks)
		tasks = nil
	}
	tasks, undecoded := f.prepareAll(interruptible, tasks)
	f.undecoded = undecoded != nil
	tasks = f.check(ctx, tasks)
	f.settings.restoreCheckpoints(ctx, tasks)
	f.handOver(ctx, tasks)
	return cmp.Or(err, undecoded)
}

// interruptible returns the context of one batch, which interrupt ends.
func (f *fetcher) interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cancelReceive = cancel
	return ctx, cancel
}

func (f *fetcher) mustNotFetch(ctx context.Context) bool {
	return ctx.Err() != nil || f.health.isHalted() || f.gate.IsClosed()
}

// undecodedWait limits the Receive after an ErrDecodeLater. If another host has taken those messages,
// nothing else would clear the error.
const undecodedWait = 5 * time.Second

// receive makes one Receive call.
func (f *fetcher) receive(ctx context.Context, source Source, room int) ([]*Delivery, error) {
	if f.undecoded || len(f.held) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, undecodedWait)
		defer cancel()
	}
	// An interrupt since waitForRoom has found nothing to cancel, so its causes are checked again.
	if f.mustNotFetch(ctx) || f.stalled.Load() {
		return nil, nil
	}
	return source.Receive(ctx, room)
}

func (f *fetcher) newTasks(deliveries []*Delivery) []*task {
	if len(deliveries) == 0 {
		return nil
	}
	tasks := make([]*task, len(deliveries))
	size := 0
	for i, d := range deliveries {
		f.arrivals++
		tasks[i] = &task{settings: f.settings, delivery: d, arrival: f.arrivals, pattern: "other"}
		tasks[i].bodySize = len(d.Body)
		size += len(d.Body)
	}
	f.bodySize.Store(nextBodySize(f.bodySize.Load(), int64(size/len(deliveries))))
	return tasks
}

// nextBodySize updates the estimate of the body size, which rises at once and decays slowly.
func nextBodySize(estimate, sample int64) int64 { return max(sample, estimate+(sample-estimate)/16) }

func (f *fetcher) hold() {
	f.handover.Lock()
	defer f.handover.Unlock()
	f.holding = true
}

// handOver passes a batch on, except for the tasks that were withdrawn meanwhile.
func (f *fetcher) handOver(ctx context.Context, tasks []*task) {
	f.loop.Begin()
	defer f.loop.End()
	f.handover.Lock()
	defer f.handover.Unlock()
	if ctx.Err() != nil { // the shutdown may have interrupted a check
		f.withdrawn = append(f.withdrawn, everyTask)
	}
	for _, match := range f.withdrawn {
		f.engine.requeue(extract(&tasks, match))
	}
	f.holding = false
	f.withdrawn = nil
	f.engine.order(tasks)
}

// withdraw implements withdrawer. The fetcher may be receiving or decoding jobs that match, and requeues
// those itself. It also ends the Receive, which could otherwise return jobs much later, when the
// reason has passed.
func (f *fetcher) withdraw(match func(*task) bool) []*task {
	f.handover.Lock()
	defer f.handover.Unlock()
	if f.holding {
		f.withdrawn = append(f.withdrawn, match)
		f.endCurrentReceive()
	}
	return nil
}

// markStalled makes the fetcher requeue the prefetched jobs.
func (f *fetcher) markStalled() {
	f.stalled.Store(true)
	f.interrupt()
}

// interrupt ends a Receive in progress and makes the fetcher look at the engine's state again.
func (f *fetcher) interrupt() {
	f.endCurrentReceive()
	f.wake()
}

func (f *fetcher) endCurrentReceive() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancelReceive != nil {
		f.cancelReceive()
	}
}

func (f *fetcher) wake() { notify.Wake(f.woken) }
