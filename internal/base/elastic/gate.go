// Package elastic sizes a connection pool by its load.
//
// The pools of pgx and go-redis open a connection whenever all others are in use. The timers of an idle host often
// fire together, so it would keep as many connections as a busy one.
package elastic

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// MinWidth keeps one slow call from delaying the others.
	MinWidth = 2
	wideOpen = math.MaxInt32
	// manyCalls tells a load from a few calls that coincide. A gate widens when that many have waited within a second,
	// and keeps a place that so many have used within a period.
	manyCalls = 32
	// period is the time between two chances to shrink.
	period = 5 * time.Second

	// A start is a burst of slow calls, and a fleet makes them at the same moment. So until it has served startCalls,
	// or for two periods, a gate widens only if no call ends within startPatience times its patience.
	startCalls    = 200
	startPatience = 5
)

// Gate limits the calls that use a pool at once. That limit, its width, follows the load. It has no upper bound, so
// callers pass the pool's own limit first. It is safe for concurrent use.
type Gate struct {
	patience   time.Duration
	closeSpare func(needed int)

	mu      sync.Mutex
	width   int
	inside  int
	waiting []*waiter
	// waits counts the callers that have had to wait since countedFrom.
	waits       int
	countedFrom time.Time
	widenedAt   time.Time
	// served counts the calls that have ended since startedAt, up to startCalls. movedAt is the time of the latest.
	served             int
	startedAt, movedAt time.Time
	// entries counts the calls of this period by the number of others that were inside.
	entries []int
	// review is nil while the pool is unused.
	review   *time.Timer
	isHeld   bool
	isClosed bool
}

type waiter struct {
	admitted chan struct{}
	// deadline is zero for an urgent caller.
	deadline time.Time
}

// NewGate returns a gate that widens when a caller has waited for patience. After each period it tells closeSpare
// how many connections the pool needs, which is 0 if nobody has used it. The caller closes it.
func NewGate(patience time.Duration, closeSpare func(needed int)) *Gate {
	return &Gate{patience: patience, closeSpare: closeSpare, width: MinWidth}
}

// OpenWide lets all calls pass until the current or first period has ended. It suits the start on a server whose
// connections are cheap, and a line at the pool's own limit, which the gate cannot see.
func (g *Gate) OpenWide() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.width = wideOpen
	g.served = startCalls
	g.admitLocked()
}

// Hold replaces OpenWide by a width that only urgent callers raise, for the rest of the period. It may be called
// again, and has no effect in later periods.
func (g *Gate) Hold(width int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.width != wideOpen && !g.isHeld {
		return
	}
	g.isHeld = true
	g.width = max(width, MinWidth)
	g.admitLocked()
}

// Enter waits for a place, which the caller frees with Leave. An urgent caller goes first, and waits for no longer
// than the gate's patience.
func (g *Gate) Enter(ctx context.Context, isUrgent bool) error {
	w := g.join(ctx, isUrgent)
	if w == nil {
		return nil
	}
	for since := time.Now(); ; {
		select {
		case <-w.admitted:
			return nil
		case <-time.After(g.patience):
			g.insist(w, isUrgent, time.Since(since))
		case <-ctx.Done():
			g.withdraw(w)
			return ctx.Err()
		}
	}
}

// Leave frees the caller's place.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	if g.served < startCalls {
		g.served++
		g.movedAt = time.Now()
	}
	g.admitLocked()
}

// Close stops the calls of closeSpare.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isClosed = true
	if g.review != nil {
		g.review.Stop()
	}
}

// join returns nil if there is a place at once.
func (g *Gate) join(ctx context.Context, isUrgent bool) *waiter {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.startedAt.IsZero() {
		g.startedAt = time.Now()
	}
	if g.inside < g.width {
		g.enterLocked()
		return nil
	}
	w := g.lineUpLocked(ctx, isUrgent)
	if time.Since(g.countedFrom) > time.Second {
		g.countedFrom = time.Now()
		g.waits = 0
	}
	g.waits++
	if g.waits >= manyCalls && !g.isStartingLocked() && !g.isHeld {
		g.widenLocked(g.width / 2)
	}
	return w
}

// lineUpLocked orders the line of a start by deadline, because a call that needs several turns could run out of time.
func (g *Gate) lineUpLocked(ctx context.Context, isUrgent bool) *waiter {
	w := &waiter{admitted: make(chan struct{})}
	if isUrgent {
		g.waiting = slices.Insert(g.waiting, 0, w)
		return w
	}
	w.deadline = time.Now().Add(period)
	deadline, isLimited := ctx.Deadline()
	if isLimited && deadline.Before(w.deadline) {
		w.deadline = deadline
	}
	position := len(g.waiting)
	for g.isStartingLocked() && position > 0 && g.waiting[position-1].deadline.After(w.deadline) {
		position--
	}
	g.waiting = slices.Insert(g.waiting, position, w)
	return w
}

// insist widens the gate once for all the callers that lose their patience together.
func (g *Gate) insist(w *waiter, isUrgent bool, waited time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	position := slices.Index(g.waiting, w)
	if position < 0 {
		return
	}
	patience := g.patience
	if g.isStartingLocked() {
		patience *= startPatience
		waited = min(waited, time.Since(g.movedAt))
	}
	if waited < patience {
		return
	}
	if isUrgent {
		g.widenLocked(position + 1)
	} else if time.Since(g.widenedAt) >= patience && !g.isHeld {
		g.widenLocked(g.width / 2)
	}
}

func (g *Gate) isStartingLocked() bool {
	return g.served < startCalls && time.Since(g.startedAt) < 2*period
}

func (g *Gate) withdraw(w *waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	position := slices.Index(g.waiting, w)
	if position >= 0 {
		g.waiting = slices.Delete(g.waiting, position, position+1)
		return
	}
	g.inside-- // It was admitted meanwhile.
	g.admitLocked()
}

func (g *Gate) widenLocked(places int) {
	g.width += places
	g.widenedAt = time.Now()
	g.waits = 0
	g.admitLocked()
}

func (g *Gate) admitLocked() {
	for len(g.waiting) > 0 && g.inside < g.width {
		close(g.waiting[0].admitted)
		g.waiting = g.waiting[1:]
		g.enterLocked()
	}
}

func (g *Gate) enterLocked() {
	for len(g.entries) <= g.inside {
		g.entries = append(g.entries, 0)
	}
	g.entries[g.inside]++
	g.inside++
	g.scheduleReviewLocked()
}

func (g *Gate) scheduleReviewLocked() {
	if g.review == nil && !g.isClosed {
		g.review = time.AfterFunc(period, func() { g.closeSpare(g.shrink()) })
	}
}

// shrink ends a period, and returns the number of connections to keep.
func (g *Gate) shrink() (needed int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.review = nil
	g.isHeld = false
	if len(g.entries) == 0 && g.inside == 0 {
		g.width = MinWidth
		return 0
	}
	if time.Since(g.widenedAt) >= period {
		g.width = max(MinWidth, g.inside, g.busyPlacesLocked())
	}
	g.entries = g.entries[:0]
	g.scheduleReviewLocked()
	return g.width
}

// busyPlacesLocked returns the smallest width at which fewer than manyCalls would have had to wait.
func (g *Gate) busyPlacesLocked() int {
	calls := 0
	for others, n := range slices.Backward(g.entries) {
		calls += n
		if calls >= manyCalls {
			return others + 1
		}
	}
	return 0
}
