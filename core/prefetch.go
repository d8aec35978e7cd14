package core

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

// Prefetcher is implemented by sources whose broker pushes deliveries ahead of
// Receive. The engine sizes their prefetch by the observed job duration.
type Prefetcher interface {
	// SetPrefetch limits the source to n unsettled deliveries, running ones included.
	// When n is lower than before, the source also requeues the deliveries that
	// Receive has not returned, with no crash counted. It must not block. Calls are
	// infrequent and never concurrent; the first one has n = Binding.Concurrency.
	//
	// It returns false if configuration fixes the prefetch. The engine then neither
	// calls it again nor requeues jobs that wait for a slot.
	SetPrefetch(n int) bool
}

// SlotResizer is implemented by Prefetchers that cap their prefetch by Binding.Concurrency.
type SlotResizer interface {
	// SetSlots replaces Binding.Concurrency with the number of jobs that can run at once,
	// which bulk handlers and Engine.SetConcurrency change. SetPrefetch follows it.
	SetSlots(n int)
}

// Waiting is counted in ticks rather than by the clock, so that a suspended OS
// process does not requeue everything when it resumes.
const (
	prefetchTick = 100 * time.Millisecond
	priorityTick = 25 * time.Millisecond // with PriorityLevels, where a waiting job may delay a more urgent one
	stallTicks   = 3                     // a job that waits this many ticks for a slot is requeued
)

// prefetchControl keeps an engine from holding jobs that it cannot start.
type prefetchControl struct {
	e        *Engine
	tick     time.Duration
	fetched  chan struct{} // cap 1: the fetcher wakes loop; nil when nothing is requeued
	progress atomic.Bool   // a handler returned since the last tick
	overdue  atomic.Bool   // the fetcher must requeue the waiting jobs
	fixed    bool          // the config sets the source's prefetch
	source   Prefetcher    // nil: the source fetches only on Receive

	mu       sync.Mutex // held across SetPrefetch; never taken with the engine's mu
	ahead    int        // the source's prefetch beyond one delivery per slot
	reserved int        // further prefetch, for jobs that wait in admission
	bulk     int        // further prefetch, for batches: the most that they needed since the last stall
	bodySize int        // usual bytes per delivery
	tooLarge int        // consecutive ticks on which ahead was over three times the target
}

// start launches loop, unless requeueing would break ordering or be useless because no other
// consumer can read the lane.
func (p *prefetchControl) start(ctx context.Context, e *Engine) {
	b := e.cfg.Binding
	p.e, p.tick = e, prefetchTick
	if b.Priority == PriorityLevels {
		p.tick = priorityTick
	}
	if e.caps.Lanes || b.Ordering != OrderingNone {
		return
	}
	source, pushes := e.source.(Prefetcher)
	if p.fixed = pushes && !source.SetPrefetch(e.Concurrency()); p.fixed {
		return
	}
	p.source, p.fetched = source, make(chan struct{}, 1)
	e.background.Go(func() { p.loop(ctx) })
}

// onFetch is called by the fetcher after each batch.
func (p *prefetchControl) onFetch(bodySize int) {
	notify.Wake(p.fetched)
	if p.source == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bodySize = bodySize
	if target := p.targetLocked(); target > p.ahead {
		p.resizeLocked(min(max(target, 2*p.ahead), p.limitLocked()))
	}
}

// onReturn is called when a handler returns.
func (p *prefetchControl) onReturn() {
	if !p.progress.Load() { // a load keeps the cache line shared between slots
		p.progress.Store(true)
	}
}

// tooSlow reports whether a job that waits behind one of this duration may be
// requeued. Such jobs are not prefetched at all.
func (p *prefetchControl) tooSlow(cost time.Duration) bool {
	return p.fetched != nil && cost >= (stallTicks-1)*p.tick
}

// targetLocked is the number of jobs that the slots finish in half a tick, which
// covers the time from an acknowledgement to the next delivery.
func (p *prefetchControl) targetLocked() int {
	cost := time.Duration(p.e.avgCost.Load())
	if cost == 0 || p.tooSlow(cost) || p.e.caps.NoPrefetch {
		return 0
	}
	slots := time.Duration(p.e.Concurrency())
	return int(min(int64(slots*p.tick/2/cost), int64(p.limitLocked())))
}

// limitLocked bounds the memory that prefetched bodies use.
func (p *prefetchControl) limitLocked() int {
	bySize := max(basePrefetch(p.e.Concurrency()), fastBytes/max(p.bodySize, 1))
	return max(min(bySize, p.e.cfg.Prefetch), 0)
}

func (p *prefetchControl) resizeLocked(ahead int) {
	if ahead != p.ahead {
		p.ahead, p.tooLarge = ahead, 0
		p.applyLocked()
	}
}

func (p *prefetchControl) applyLocked() {
	if p.source == nil {
		return
	}
	slots := p.e.Concurrency() + p.bulk
	if resizer, ok := p.source.(SlotResizer); ok {
		resizer.SetSlots(slots)
	}
	p.source.SetPrefetch(slots + p.ahead + p.reserved)
}

// onResize is called after the concurrency has changed.
func (p *prefetchControl) onResize() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applyLocked()
}

// reserveBulk raises the prefetch for batches.
func (p *prefetchControl) reserveBulk(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.source != nil && n > p.bulk {
		p.bulk = n
		p.applyLocked()
	}
}

// reserve sets the prefetch for jobs that wait in admission.
func (p *prefetchControl) reserve(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.source != nil && n != p.reserved {
		p.reserved = n
		p.applyLocked()
	}
}

// loop ticks only while jobs may be waiting, so an idle engine runs no timer.
func (p *prefetchControl) loop(ctx context.Context) {
	for notify.Wait(ctx, p.fetched) {
		for blocked, watching := 0, true; watching; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(p.tick):
			}
			busy := p.e.Running() >= p.e.Concurrency()
			if blocked++; p.progress.Swap(false) || !busy {
				blocked = 0
			}
			waited := p.e.queue.tick()
			if max(waited, blocked) >= stallTicks {
				p.stalled()
				break
			}
			prefetching := p.shrink()
			watching = waited > 0 || busy && (prefetching || p.e.admitter != nil && p.e.admitter.hasReady())
		}
	}
}

// shrink lowers a prefetch that has been too large for a while, and reports whether
// the source still prefetches.
func (p *prefetchControl) shrink() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	target := p.targetLocked()
	if p.tooLarge++; p.ahead <= 3*target {
		p.tooLarge = 0
	}
	if p.tooLarge >= stallTicks {
		p.resizeLocked(target)
	}
	return p.ahead > 0 || p.bulk > p.e.batcher.prefetchNeeded()
}

// stalled handles jobs that turn out slower than the average: it corrects the
// average first, so that the requeued jobs are not fetched again.
func (p *prefetchControl) stalled() {
	e := p.e
	e.avgCost.Store(max(e.avgCost.Load(), int64(stallTicks*p.tick)))
	p.mu.Lock()
	p.resizeLocked(0)
	if needed := e.batcher.prefetchNeeded(); p.bulk > needed {
		p.bulk = needed
		p.applyLocked()
	}
	p.mu.Unlock()
	p.overdue.Store(true)
	e.interrupt()
}

// requeueOverdue requeues the waiting jobs after a stall. The fetcher calls it between
// two Receives, because one in progress would take the jobs straight back.
func (p *prefetchControl) requeueOverdue() {
	if !p.overdue.Swap(false) {
		return
	}
	e := p.e
	tasks := e.drainQueue(func(t *task) bool { return t.isolationDone != nil || t.batch != nil && t.batch.hasSlot })
	if e.admitter != nil {
		tasks = append(tasks, e.admitter.drainReady()...)
	}
	e.requeue(tasks)
}
