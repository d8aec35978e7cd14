package core

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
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
// Its mu is taken before the locks of the sequencer and the task queue.
type batcher struct {
	e        *Engine
	types    map[string]*bulkType
	onlyBulk bool // fetching for a batch cannot bring jobs that need other slots

	extra, prefetch atomic.Int64 // see resizeLocked

	mu      sync.Mutex
	batches []*batch // oldest first, until their call ends
}

// bulkType is one bulk handler.
type bulkType struct {
	BulkOptions
	open *batch // takes the next job; guarded by the batcher's mu
}

// batch is the jobs of one bulk call. The batcher's mu guards it until it has started.
type batch struct {
	task    task // has no delivery; stands for the call in the task queue and the slot
	kind    *bulkType
	members []*task
	due     time.Time
	changed chan struct{} // capacity 1

	hasSlot, started bool
	call             bulkCall
}

func newBatcher(e *Engine) *batcher {
	view, types := e.cfg.Handlers, map[string]*bulkType{}
	for _, pattern := range view.types {
		if options, ok := view.bulk[pattern]; ok {
			types[pattern] = &bulkType{BulkOptions: options}
		}
	}
	if len(types) == 0 {
		return nil
	}
	return &batcher{e: e, types: types, onlyBulk: len(types) == len(view.types)}
}

// prepare marks a decoded task that is to run in a batch.
func (g *batcher) prepare(t *task) {
	kind := g.types[t.pattern]
	if kind == nil || t.job.Attempt > 1 && t.job.Attempt >= g.e.policy.retryFor(t.job.Type).Attempts(t.job) {
		return
	}
	if t.bulk, t.due = kind, time.Now(); !g.e.caps.InPlace { // or its successor is fetched only after it
		t.due = t.due.Add(kind.Wait)
	}
}

// latestStart is the due time of a batch that t joins now.
func (t *task) latestStart(now time.Time) time.Time {
	wait := t.bulk.Wait
	if t.d.Found.N > 0 {
		wait = min(wait, briefWait)
	} else if t.ordered {
		wait = min(wait, max(t.due.Sub(now), briefWait))
	}
	return now.Add(wait)
}

// enqueue passes on tasks that may start.
func (e *Engine) enqueue(tasks []*task) {
	if e.batcher == nil {
		e.queue.push(tasks...)
		return
	}
	for len(tasks) > 0 {
		next, late := e.batcher.add(tasks)
		tasks = e.sendToAdmission(next)
		for _, t := range late {
			if t.staged {
				e.admitter.vacate(t)
				e.admitter.add(&e.admitter.returned, t)
			} else if !e.holdBack(t) {
				tasks = append(tasks, t)
			}
		}
	}
}

// add puts tasks into batches or the task queue. It returns the ordered jobs that may follow
// them, and the tasks that came too late for the batch of their predecessors.
func (g *batcher) add(tasks []*task) (next, late []*task) {
	now := time.Now()
	defer g.update()()
	for _, t := range tasks {
		if t.bulk == nil {
			g.e.queue.push(t)
			continue
		}
		if t.sequence != nil && !g.e.sequencer.mayJoin(t, t.bulk.open) {
			late = append(late, t)
			continue
		}
		b := g.joinLocked(t, t.latestStart(now))
		if t.sequence == nil {
			continue
		}
		if successor := g.e.sequencer.joined(t, b); successor != nil {
			next = append(next, successor)
		}
	}
	return next, late
}

func (g *batcher) joinLocked(t *task, due time.Time) *batch {
	b := t.bulk.open
	if b == nil {
		b = &batch{kind: t.bulk, due: due, changed: make(chan struct{}, 1)}
		b.task.batch, t.bulk.open, g.batches = b, b, append(g.batches, b)
		g.e.queue.push(&b.task)
	}
	t.batch, b.members = b, append(b.members, t)
	if len(b.members) == b.kind.Size {
		b.closeLocked()
	} else if due.Before(b.due) {
		b.due = due
		b.wake()
	}
	return b
}

// update locks the batcher. The returned function unlocks it and adjusts fetching.
func (g *batcher) update() (done func()) {
	g.mu.Lock()
	return func() {
		grown := g.resizeLocked()
		g.mu.Unlock()
		if grown {
			g.e.prefetch.reserveBulk(g.prefetchNeeded())
			g.e.onWindowChange()
		}
	}
}

// resizeLocked counts the jobs beyond one per slot that may be in flight, and that a push broker
// must send. Beside other handlers, an open batch may only double with each fetch.
func (g *batcher) resizeLocked() (grown bool) {
	extra, prefetch := 0, 0
	for _, b := range g.batches {
		switch n := len(b.members); {
		case !b.hasSlot:
		case b.kind.open != b:
			extra, prefetch = extra+n-1, prefetch+n-1
		case g.onlyBulk:
			extra, prefetch = extra+b.kind.Size-1, prefetch+b.kind.Size-1
		default:
			extra, prefetch = extra+min(2*n, b.kind.Size)-1, prefetch+b.kind.Size-1
		}
	}
	g.prefetch.Store(int64(prefetch))
	return g.extra.Swap(int64(extra)) < int64(extra)
}

func (g *batcher) extraJobs() int {
	if g == nil {
		return 0
	}
	return int(g.extra.Load())
}

func (g *batcher) prefetchNeeded() int {
	if g == nil {
		return 0
	}
	return int(g.prefetch.Load())
}

// drain implements Engine.drainQueue.
func (g *batcher) drain(keep func(*task) bool) (out []*task) {
	defer g.update()()
	leaves := func(t *task) bool { return keep == nil || !keep(t) }
	g.batches = slices.DeleteFunc(g.batches, func(b *batch) bool {
		if b.started {
			return false
		}
		b.members = slices.DeleteFunc(b.members, func(t *task) bool {
			if !leaves(t) {
				return false
			}
			out = append(out, t)
			return true
		})
		if len(b.members) == 0 {
			b.closeLocked()
		}
		return len(b.members) == 0
	})
	for _, t := range g.e.queue.drain(func(t *task) bool { return t.d == nil && len(t.batch.members) > 0 || t.d != nil && !leaves(t) }) {
		if t.d != nil {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, byArrival)
	return out
}

// forget removes a batch whose call has ended or was abandoned.
func (g *batcher) forget(b *batch) {
	defer g.update()()
	g.batches = slices.DeleteFunc(g.batches, func(other *batch) bool { return other == b })
}
