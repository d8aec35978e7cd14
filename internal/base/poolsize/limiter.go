// Package poolsize sizes a connection pool by its load.
//
// The pools of pgx and go-redis open a connection whenever all others are in use. The timers of an idle host often
// fire together, so an idle host would keep as many connections as a busy one. A Limiter is a semaphore in front of
// the pool. It makes such calls wait briefly for an open connection.
//
// The limit starts at 2, and follows these rules:
//
//   - It grows by half when 32 calls have had to wait within a second, or when one call has waited for growAfter.
//     For example, it goes from 2 to 3, 4, 6 and 9.
//   - Every 5 s it shrinks to the slots that at least 32 calls have needed, unless it has grown in that period.
//   - During the warm-up, it grows only if the pool is stalled. See warmUpCalls.
package poolsize

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// MinLimit is the lowest limit. With two slots, one slow call does not delay the others.
	MinLimit  = 2
	unlimited = math.MaxInt32
	// loadThreshold is the number of calls that counts as load. Fewer calls may overlap by chance.
	loadThreshold = 32
	// period is the time between two attempts to shrink the limit.
	period = 5 * time.Second

	// The warm-up lasts until warmUpCalls calls have ended, or for two periods. A starting host makes a burst of slow
	// calls, and all hosts of a fleet may start together. So during the warm-up, the limit grows only if no call has
	// ended for warmUpFactor times growAfter. For example, that is 500 ms if growAfter is 100 ms.
	warmUpCalls  = 200
	warmUpFactor = 5
)

// Limiter limits the number of concurrent calls on a pool. The limit has no upper bound, so callers must pass the pool's
// own limit first. It is safe for concurrent use.
type Limiter struct {
	growAfter  time.Duration
	closeSpare func(needed int)

	mu    sync.Mutex
	limit int
	// inUse is the number of slots that callers hold.
	inUse int
	queue []*waiter
	// waits counts the callers that have had to wait since waitsSince.
	waits      int
	waitsSince time.Time
	grownAt    time.Time

	// startedAt is the time of the first call.
	startedAt time.Time
	// released counts the calls that have ended, up to warmUpCalls. releasedAt is the end of the latest counted one.
	released   int
	releasedAt time.Time

	// histogram[n] counts the calls of this period that got their slot while n other slots were in use.
	histogram []int
	// shrinkTimer ends the period. It is nil while the pool is unused.
	shrinkTimer *time.Timer
	// isPinned is true from a call of PinLimit until the period ends.
	isPinned bool
	isClosed bool
}

// waiter is a caller in the queue.
type waiter struct {
	// admitted is closed when the caller gets a slot.
	admitted chan struct{}
	// deadline orders the queue during the warm-up. It is zero for an urgent caller.
	deadline time.Time
}

// NewLimiter returns a limiter that grows when a caller has waited for growAfter. After each period, it calls closeSpare
// with the number of connections that the pool needs. That number is 0 if the pool was unused. The caller must call Close.
func NewLimiter(growAfter time.Duration, closeSpare func(needed int)) *Limiter {
	return &Limiter{growAfter: growAfter, closeSpare: closeSpare, limit: MinLimit}
}

// LiftLimit admits all calls until the limit next shrinks, and ends the warm-up. Call it at startup if connections are
// cheap. Also call it when callers queue at the pool's own limit, because the limiter cannot see that queue.
func (l *Limiter) LiftLimit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = unlimited
	l.released = warmUpCalls
	l.admitLocked()
}

// PinLimit replaces a lifted limit with a fixed one until the period ends. Meanwhile only urgent callers raise the limit.
// A further call in the same period changes the fixed limit. PinLimit does nothing if the limit is neither lifted nor pinned.
func (l *Limiter) PinLimit(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.limit != unlimited && !l.isPinned {
		return
	}
	l.isPinned = true
	l.limit = max(limit, MinLimit)
	l.admitLocked()
}

// Acquire waits for a slot, which the caller frees with Release. An urgent caller goes to the front of the queue.
// After the warm-up, it waits for at most growAfter.
func (l *Limiter) Acquire(ctx context.Context, isUrgent bool) error {
	w := l.acquireOrEnqueue(ctx, isUrgent)
	if w == nil {
		return nil
	}
	queuedAt := time.Now()
	for {
		select {
		case <-w.admitted:
			return nil
		case <-time.After(l.growAfter):
			l.growIfOverdue(w, isUrgent, time.Since(queuedAt))
		case <-ctx.Done():
			l.cancelWait(w)
			return ctx.Err()
		}
	}
}

// Release frees the caller's slot.
func (l *Limiter) Release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inUse--
	if l.released < warmUpCalls {
		l.released++
		l.releasedAt = time.Now()
	}
	l.admitLocked()
}

// Close stops the calls of closeSpare.
func (l *Limiter) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isClosed = true
	if l.shrinkTimer != nil {
		l.shrinkTimer.Stop()
	}
}

// acquireOrEnqueue takes a free slot and returns nil. If no slot is free, it adds a waiter to the queue and returns it.
func (l *Limiter) acquireOrEnqueue(ctx context.Context, isUrgent bool) *waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.startedAt.IsZero() {
		l.startedAt = time.Now()
	}
	if l.inUse < l.limit {
		l.takeSlotLocked()
		return nil
	}
	w := l.enqueueLocked(ctx, isUrgent)
	if time.Since(l.waitsSince) > time.Second {
		l.waitsSince = time.Now()
		l.waits = 0
	}
	l.waits++
	if l.waits >= loadThreshold && !l.isWarmingUpLocked() && !l.isPinned {
		l.growLocked(l.limit / 2)
	}
	return w
}

// enqueueLocked puts an urgent caller first, and any other caller last. During the warm-up, it sorts those others by
// deadline. The queue is long then, and an operation that makes several calls could run out of time.
func (l *Limiter) enqueueLocked(ctx context.Context, isUrgent bool) *waiter {
	w := &waiter{admitted: make(chan struct{})}
	if isUrgent {
		l.queue = slices.Insert(l.queue, 0, w)
		return w
	}
	w.deadline = time.Now().Add(period)
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline && deadline.Before(w.deadline) {
		w.deadline = deadline
	}
	position := len(l.queue)
	for l.isWarmingUpLocked() && position > 0 && l.queue[position-1].deadline.After(w.deadline) {
		position--
	}
	l.queue = slices.Insert(l.queue, position, w)
	return w
}

// growIfOverdue raises the limit if a caller has waited too long. For an urgent caller, the limit grows enough to admit it.
// For other callers it grows by half, and only once if several of them become overdue together.
func (l *Limiter) growIfOverdue(w *waiter, isUrgent bool, waited time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	position := slices.Index(l.queue, w)
	if position < 0 { // The caller has got a slot meanwhile.
		return
	}
	maxWait := l.growAfter
	if l.isWarmingUpLocked() {
		maxWait *= warmUpFactor
		waited = min(waited, time.Since(l.releasedAt))
	}
	if waited < maxWait {
		return
	}
	if isUrgent {
		l.growLocked(position + 1)
	} else if time.Since(l.grownAt) >= maxWait && !l.isPinned {
		l.growLocked(l.limit / 2)
	}
}

func (l *Limiter) isWarmingUpLocked() bool {
	return l.released < warmUpCalls && time.Since(l.startedAt) < 2*period
}

// cancelWait removes a waiter from the queue. If the waiter has got a slot meanwhile, it frees that slot.
func (l *Limiter) cancelWait(w *waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	position := slices.Index(l.queue, w)
	if position >= 0 {
		l.queue = slices.Delete(l.queue, position, position+1)
		return
	}
	l.inUse--
	l.admitLocked()
}

func (l *Limiter) growLocked(slots int) {
	l.limit += slots
	l.grownAt = time.Now()
	l.waits = 0
	l.admitLocked()
}

// admitLocked gives the free slots to the first waiters.
func (l *Limiter) admitLocked() {
	for len(l.queue) > 0 && l.inUse < l.limit {
		close(l.queue[0].admitted)
		l.queue = l.queue[1:]
		l.takeSlotLocked()
	}
}

func (l *Limiter) takeSlotLocked() {
	for len(l.histogram) <= l.inUse {
		l.histogram = append(l.histogram, 0)
	}
	l.histogram[l.inUse]++
	l.inUse++
	l.scheduleShrinkLocked()
}

func (l *Limiter) scheduleShrinkLocked() {
	if l.shrinkTimer == nil && !l.isClosed {
		l.shrinkTimer = time.AfterFunc(period, func() { l.closeSpare(l.shrink()) })
	}
}

// shrink ends a period, and returns the number of connections to keep.
func (l *Limiter) shrink() (needed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shrinkTimer = nil
	l.isPinned = false
	wasUnused := len(l.histogram) == 0 && l.inUse == 0
	if wasUnused {
		l.limit = MinLimit
		return 0
	}
	if time.Since(l.grownAt) >= period {
		l.limit = max(MinLimit, l.inUse, l.neededSlotsLocked())
	}
	l.histogram = l.histogram[:0]
	l.scheduleShrinkLocked()
	return l.limit
}

// neededSlotsLocked returns the lowest limit at which fewer than loadThreshold calls of this period would have waited.
// For example, the histogram [500, 100, 30, 5] gives 3: a limit of 3 delays 5 calls, but a limit of 2 delays 35.
func (l *Limiter) neededSlotsLocked() int {
	delayed := 0
	for othersInUse, calls := range slices.Backward(l.histogram) {
		delayed += calls
		if delayed >= loadThreshold {
			return othersInUse + 1
		}
	}
	return 0
}
