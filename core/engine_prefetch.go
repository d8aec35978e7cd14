package core

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// Waiting is counted in ticks rather than by the clock, so that a suspended OS
// process does not requeue everything when it resumes.
const (
	prefetchTick = 100 * time.Millisecond
	// priorityTick replaces prefetchTick with PriorityLevels, where a waiting job may delay a more urgent one.
	priorityTick = 25 * time.Millisecond
)

// prefetchControl keeps an engine from holding jobs that it cannot start. It notices when jobs turn
// out slower than the average, and it makes a push broker's prefetch follow the budget. Changing
// that prefetch is costly, so it grows at once and shrinks late.
type prefetchControl struct {
	prefetchLinks

	arrived chan struct{} // capacity 1; wakes run

	mu       sync.Mutex // held across SetPrefetch
	source   Prefetcher // nil if the source fetches only on Receive, or its prefetch is fixed
	size     pushSize   // the prefetch that the source was last given
	tooLarge int        // consecutive ticks on which size.ahead was over three times the budget's
	// waitingNeededAt is the last time at which the budget needed all of size.waiting.
	waitingNeededAt time.Time
}

type prefetchLinks struct {
	budget      func() flow.Budget
	sample      func() slotSample
	raiseCost   func(least time.Duration)
	hasPending  func() bool
	markStalled func()
}

// pushSize is a push broker's prefetch, by purpose. See flow.Budget.
type pushSize struct{ slots, batches, ahead, waiting int }

// slotSample describes the slots at one tick.
type slotSample struct {
	busy        bool // all slots run a handler
	progressed  bool // a handler has returned since the previous tick
	queuedTicks int  // how long the first queued job has waited; 0 without one
}

// attach gives a push broker its first prefetch. It reports false if the source's config fixes it.
func (p *prefetchControl) attach(source Prefetcher, slots int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !source.SetPrefetch(slots) {
		return false
	}
	p.source = source
	p.size = pushSize{slots: slots}
	return true
}

// onArrival is called after jobs have begun to wait for a slot. That can be many ticks after their Receive.
func (p *prefetchControl) onArrival() { notify.Wake(p.arrived) }

// onFetch is called after each Receive.
func (p *prefetchControl) onFetch() {
	p.onArrival()
	p.resize(func(size *pushSize, budget flow.Budget) {
		if budget.PushAhead > size.ahead {
			size.ahead = min(max(budget.PushAhead, 2*size.ahead), budget.PushAheadLimit)
			p.tooLarge = 0
		}
		// The broker counts messages, so larger jobs need a lower limit at once.
		if size.ahead > 2*budget.SpareJobs {
			size.ahead = budget.PushAhead
		}
		if size.batches > 2*budget.BulkJobs {
			size.batches = budget.PushBatches
		}
	})
}

// onBudgetChange is called when the slots, the batches or the waiting jobs may have changed.
func (p *prefetchControl) onBudgetChange() {
	p.resize(func(size *pushSize, budget flow.Budget) {
		size.slots = budget.Slots
		size.batches = max(size.batches, budget.PushBatches)
		if budget.PushWaiting >= size.waiting || time.Since(p.waitingNeededAt) > healthInterval {
			size.waiting = budget.PushWaiting
			p.waitingNeededAt = time.Now()
		}
	})
}

// resize lets change adapt the size to the current budget, and passes a new size to the source.
func (p *prefetchControl) resize(change func(*pushSize, flow.Budget)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.source == nil {
		return
	}
	before := p.size
	change(&p.size, p.budget())
	if p.size == before {
		return
	}
	running := p.size.slots + p.size.batches
	if resizer, ok := p.source.(SlotResizer); ok {
		resizer.SetSlots(running)
	}
	p.source.SetPrefetch(running + p.size.ahead + p.size.waiting)
}

// run watches the slots after each arrival, until ctx ends.
func (p *prefetchControl) run(ctx context.Context, tick time.Duration) {
	for notify.Wait(ctx, p.arrived) {
		p.watch(ctx, tick)
	}
}

// watch ticks only while jobs may be waiting for a slot, so an idle engine runs no timer.
func (p *prefetchControl) watch(ctx context.Context, tick time.Duration) {
	// blockedTicks counts the consecutive ticks on which all slots were busy and none had finished a job.
	blockedTicks := 0
	for wait.Sleep(ctx, tick) {
		slots := p.sample()
		blockedTicks++
		if slots.progressed || !slots.busy {
			blockedTicks = 0
		}
		if max(slots.queuedTicks, blockedTicks) >= flow.StallTicks {
			p.onStall(tick)
			return
		}
		prefetching := p.shrink()
		mayWait := slots.queuedTicks > 0 || (slots.busy && (prefetching || p.hasPending()))
		if !mayWait {
			return
		}
	}
}

// shrink lowers a prefetch that has been too large for a while, and reports whether the source
// still prefetches.
func (p *prefetchControl) shrink() (prefetching bool) {
	p.resize(func(size *pushSize, budget flow.Budget) {
		p.tooLarge++
		if size.ahead <= 3*budget.PushAhead {
			p.tooLarge = 0
		}
		if p.tooLarge >= flow.StallTicks {
			size.ahead = budget.PushAhead
			p.tooLarge = 0
		}
		prefetching = size.ahead > 0 || size.batches > budget.PushBatches
	})
	return prefetching
}

// onStall corrects the average first, so that the requeued jobs are not fetched again.
func (p *prefetchControl) onStall(tick time.Duration) {
	p.raiseCost(flow.StallTicks * tick)
	p.resize(func(size *pushSize, budget flow.Budget) {
		size.ahead = 0
		size.batches = min(size.batches, budget.PushBatches)
	})
	p.markStalled()
}
