package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
)

const (
	// briefWait replaces BulkOptions.Wait for a job that has waited already, or that keeps the
	// broker from delivering others.
	briefWait = 20 * time.Millisecond
	// yieldAfter is how long a batch that is not full keeps its slot from another job.
	yieldAfter = 100 * time.Millisecond
)

// batcher collects the admitted jobs of bulk handlers. A new batch queues for a slot like a job,
// and fills while it waits for the slot and then while it holds it. So it starts on time however
// busy the other slots are, and the window grows only for batches that have a slot.
//
// It has no goroutine. Its lock is taken before those of the sequencer and the slot queue.
type batcher struct {
	batcherLinks
	settings       *settings
	stages         *stageSet
	draining       <-chan struct{}
	typesByPattern map[string]*bulkType

	load atomic.Pointer[flow.BatchLoad]

	mu sync.Mutex
	// batches lists every batch whose call has not ended, the oldest first.
	batches []*batch
}

type batcherLinks struct {
	engine batcherEngine

	// The batcher may hold its lock while it calls the runner's queue or these methods of the sequencer.
	queue   *slotQueue
	mayJoin func(t *task, open *batch) bool
	joined  func(t *task, hasRoom bool) (next *task)
}

// batcherEngine lists the methods of Engine that the batcher calls, never under its lock.
type batcherEngine interface {
	onWindowChange()
	requeueUnstarted()
}

// bulkType is one bulk handler.
type bulkType struct {
	BulkOptions
	open *batch // takes the next job; guarded by the batcher's lock
}

// batch is the jobs of one bulk call. The batcher's lock guards it.
type batch struct {
	kind    *bulkType
	members []*task
	bytes   int // total size of the members
	due     time.Time
	changed chan struct{} // capacity 1

	hasSlot bool
	started bool // its worker holds the members
}

// bulkTypes returns the bulk handlers, by pattern.
func bulkTypes(view *RegistryView) map[string]*bulkType {
	types := map[string]*bulkType{}
	for _, pattern := range view.types {
		if options, ok := view.bulk[pattern]; ok {
			types[pattern] = &bulkType{BulkOptions: options}
		}
	}
	return types
}

// assign marks a decoded task that is to run in a batch. oneAtATime means that the source
// delivers only one job of an ordering key at a time.
func (g *batcher) assign(t *task, oneAtATime bool) {
	kind := g.typesByPattern[t.pattern]
	if kind == nil || t.suspect {
		return
	}
	isLastRetry := t.job.Attempt > 1 && t.job.Attempt >= g.settings.attemptLimit(t.job)
	if isLastRetry { // the error of another job must not make it a dead letter
		return
	}
	t.bulk = kind
	t.bulkStart = time.Now()
	if !oneAtATime { // otherwise its successor is fetched only after it
		t.bulkStart = t.bulkStart.Add(kind.Wait)
	}
}

// latestStart is the due time of a batch that t joins now.
func (t *task) latestStart(now time.Time) time.Time {
	wait := t.bulk.Wait
	if t.delivery.Found.N > 0 {
		wait = min(wait, briefWait)
	} else if t.ordered {
		wait = min(wait, max(t.bulkStart.Sub(now), briefWait))
	}
	return now.Add(wait)
}

// add puts the tasks of bulk handlers into batches, and queues the others between those in their
// order. It returns the ordered jobs that may follow them, and the tasks that came too late for the
// batch of their predecessors.
func (g *batcher) add(tasks []*task) (next, late []*task) {
	now := time.Now()
	g.mu.Lock()
	defer g.unlock()
	for _, t := range tasks {
		if t.bulk != nil {
			t.bulk.closeUnlessFitsLocked(t)
		}
		switch {
		case t.bulk == nil:
			g.queue.push(slotWork{task: t})
		case !t.ordered:
			g.joinLocked(t, now)
		case !g.mayJoin(t, t.bulk.open):
			late = append(late, t)
		default:
			g.joinLocked(t, now)
			successor := g.joined(t, t.bulk.open == t.batch)
			if successor != nil {
				next = append(next, successor)
			}
		}
	}
	return next, late
}

// closeUnlessFitsLocked closes the open batch if t would take it above MaxBytes.
func (k *bulkType) closeUnlessFitsLocked(t *task) {
	if k.open != nil && t.size() > k.MaxBytes-k.open.bytes {
		k.open.closeLocked()
	}
}

func (g *batcher) joinLocked(t *task, now time.Time) {
	due := t.latestStart(now)
	b := t.bulk.open
	if b == nil {
		b = &batch{kind: t.bulk, due: due, changed: make(chan struct{}, 1)}
		t.bulk.open = b
		g.batches = append(g.batches, b)
		g.queue.push(slotWork{batch: b})
	}
	t.moveTo(phaseBatched)
	t.batch = b
	b.members = append(b.members, t)
	b.bytes += t.size()
	if len(b.members) == b.capacityLocked() {
		b.closeLocked()
	} else if due.Before(b.due) {
		b.due = due
		notify.Wake(b.changed)
	}
}

// capacityLocked returns how many jobs fill b, if the next ones are as large as its members.
func (b *batch) capacityLocked() int {
	usual := max(b.bytes/len(b.members), 1)
	more := max(b.kind.MaxBytes-b.bytes, 0) / usual
	return len(b.members) + min(more, b.kind.Size-len(b.members))
}

// closeLocked makes later jobs join another batch.
func (b *batch) closeLocked() {
	if b.kind.open == b {
		b.kind.open = nil
	}
	notify.Wake(b.changed)
}

// unlock ends a change of the batches. It publishes their load and releases the lock.
func (g *batcher) unlock() {
	var load flow.BatchLoad
	for _, b := range g.batches {
		if !b.hasSlot {
			continue
		}
		if b.kind.open == b {
			capacity := b.capacityLocked()
			load.Full += capacity - 1
			load.Doubled += min(2*len(b.members), capacity) - 1
		} else {
			load.Closed += len(b.members) - 1
		}
	}
	before := *g.load.Swap(&load)
	g.mu.Unlock()
	if load.Closed+load.Full > before.Closed+before.Full || load.Closed+load.Doubled > before.Closed+before.Doubled {
		g.engine.onWindowChange()
	}
}

// collect is called by the worker that has taken b. It waits until b is ready to start, and returns
// its tasks, which the worker then holds. Until then they can be withdrawn.
func (g *batcher) collect(ctx context.Context, b *batch) []*task {
	g.fill(b)
	for g.stages.recheck(ctx, g.membersToRecheck(b)) != nil {
		select {
		case <-time.After(stageRetryDelay):
		case <-g.draining:
			g.engine.requeueUnstarted()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	b.started = true
	moveAll(b.members, phaseRunning)
	return slices.Clone(b.members)
}

// fill waits until b is full or due, or another job needs the slot.
func (g *batcher) fill(b *batch) {
	timer := time.NewTimer(yieldAfter)
	defer timer.Stop()
	// blocked is the work that was first in the slot queue at checkedAt.
	var blocked slotWork
	checkedAt := time.Now()
	mustStart := false
	for {
		if time.Since(checkedAt) >= yieldAfter {
			first := g.queue.first()
			isStillBlocked := first != slotWork{} && first == blocked
			mustStart = mustStart || isStillBlocked
			blocked = first
			checkedAt = time.Now()
		}
		left := g.occupy(b, mustStart)
		if left <= 0 {
			return
		}
		timer.Reset(min(left, yieldAfter))
		select {
		case <-timer.C:
		case <-b.changed:
		case <-g.draining: // the job was added after the others had been requeued
			mustStart = true
		}
	}
}

// occupy records that b has a slot, and returns how long it may still fill. It closes b if that is
// not positive.
func (g *batcher) occupy(b *batch, mustStart bool) (left time.Duration) {
	g.mu.Lock()
	defer g.unlock()
	b.hasSlot = true
	left = time.Until(b.due)
	if mustStart || left <= 0 || b.kind.open != b {
		b.closeLocked()
		return 0
	}
	return left
}

// membersToRecheck returns all members or none, because a fresh admission can become stale during the call.
func (g *batcher) membersToRecheck(b *batch) []*task {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.ContainsFunc(b.members, (*task).isAdmissionStale) {
		return nil
	}
	return slices.Clone(b.members)
}

// forget removes a batch whose call has ended or was abandoned.
func (g *batcher) forget(b *batch) {
	g.mu.Lock()
	defer g.unlock()
	g.batches = slices.DeleteFunc(g.batches, func(other *batch) bool { return other == b })
}

// withdraw implements withdrawer.
func (g *batcher) withdraw(match func(*task) bool) (tasks []*task) {
	g.mu.Lock()
	defer g.unlock()
	g.batches = slices.DeleteFunc(g.batches, func(b *batch) bool {
		if b.started {
			return false
		}
		for _, t := range extract(&b.members, match) {
			b.bytes -= t.size()
			tasks = append(tasks, t)
		}
		if len(b.members) > 0 {
			return false
		}
		b.closeLocked()
		g.queue.removeBatch(b)
		return true
	})
	return tasks
}
