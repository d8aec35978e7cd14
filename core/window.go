package core

import (
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

// The fetch window limits the deliveries in flight: one per slot, plus as many as the slots finish
// within prefetchLead, up to basePrefetch. Slow jobs are therefore not prefetched, and fast ones
// arrive in batches.
//
// Jobs that take microseconds need hundreds in flight for fetching, running and settling to
// overlap. They may exceed basePrefetch, up to fastLead of work and fastBytes of bodies, so a job
// still waits only milliseconds.
const (
	prefetchLead = 10 * time.Millisecond
	fastLead     = time.Millisecond
	fastBytes    = 1 << 20
)

// basePrefetch is the prefetch limit for all but very fast jobs.
func basePrefetch(slots int) int { return max(2*slots, 64) }

// defaultPrefetch is the default prefetch limit for very fast jobs.
func defaultPrefetch(slots int) int { return max(2*slots, 1024) }

// windowLocked returns the maximum number of deliveries in flight.
func (e *Engine) windowLocked() int { return e.slotWindowLocked() + e.batcher.extraJobs() }

// slotWindowLocked is the window if each slot takes one job.
func (e *Engine) slotWindowLocked() int {
	slots := e.Concurrency()
	avg := time.Duration(e.avgCost.Load())
	if avg == 0 || e.prefetch.tooSlow(avg) || e.cfg.Prefetch <= 0 || e.caps.NoPrefetch {
		return slots
	}
	within := func(lead time.Duration) int { return int(time.Duration(slots) * lead / avg) }
	fast := min(within(fastLead), fastBytes/max(e.bodySize, 1))
	ahead := max(min(within(prefetchLead), basePrefetch(slots)), fast)
	return slots + min(ahead, e.cfg.Prefetch)
}

// roomLocked returns the size of the next Receive. Lanes that can be paused have their own windows
// (see flows), so a full lane does not block the others.
func (e *Engine) roomLocked() int {
	window := e.windowLocked()
	if e.flows.pausing() {
		return window
	}
	if a := e.admitter; a != nil {
		if a.stalled.Load() {
			window = e.Concurrency()
		}
		if !e.caps.NoPrefetch {
			window += int(a.extra.Load())
		}
	}
	// Fetch half a window at a time, so that fetching overlaps with running and settling.
	return min(window-e.inFlight, max(e.Concurrency(), window/2))
}

// sizeLanesLocked sets the two per-lane windows. A lane resumes when a quarter of each is free,
// and the runnable window is sized so that every slot still has a job at that point. The total
// window adds room for jobs that wait for their ordering key or for a batched commit.
func (e *Engine) sizeLanesLocked() {
	const others = 512
	slots := e.Concurrency()
	window, extra := e.slotWindowLocked(), e.batcher.extraJobs()
	extra += min(extra, e.cfg.Binding.BulkSize) // a batch must be able to fill in three quarters
	e.flows.ahead.Store(int64(window + slots + extra))
	e.flows.window.Store(int64(max(window, slots+min(others, max(e.cfg.Prefetch, 0))) + slots + extra))
}

// onWindowChange lets fetching and admission use a window that has grown between two fetches.
func (e *Engine) onWindowChange() {
	var resumed []Lane
	e.mu.Lock()
	e.sizeLanesLocked()
	for name, lane := range e.flows.lanes {
		if e.flows.resume(lane) {
			resumed = append(resumed, name)
		}
	}
	e.mu.Unlock()
	e.syncLanePauses(resumed)
	if e.wakeFetcher(); e.admitter != nil {
		notify.Wake(e.admitter.wake)
	}
}

// observeCost updates the moving average of handler run time.
func (e *Engine) observeCost(cost time.Duration) {
	old := e.avgCost.Load()
	sample := max(int64(cost), 1)
	if old == 0 {
		e.avgCost.Store(sample)
		return
	}
	e.avgCost.Store(max(old+(sample-old)/16, 1)) // a lost update loses one sample
}

// observeSize updates the body size estimate, which rises immediately and decays slowly.
func (e *Engine) observeSize(ds []*Delivery) {
	total := 0
	for _, d := range ds {
		total += len(d.Body)
	}
	sample := total / len(ds)
	e.bodySize = max(sample, e.bodySize+(sample-e.bodySize)/16)
}
