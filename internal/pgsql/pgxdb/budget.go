package pgxdb

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// Use is the kind of work that a connection does. No kind can use up a budget of three or more.
type Use int

// The uses of a connection.
const (
	Jobs Use = iota
	Stores
	// Urgent work goes first, and may take the last connection.
	Urgent
)

// refusalMemory is how long a budget opens no further connection after the server has refused one.
const refusalMemory = 10 * time.Second

// budget makes callers wait for their turn at a pool.
type budget struct {
	mu      sync.Mutex
	size    int
	inUse   [Urgent + 1]int
	waiting []*waiter
	// allowed is the number of pooled connections that the server has granted, or 0 if it has refused none.
	allowed int
	// stopListening is nil unless a connection has left the pool to listen.
	stopListening context.CancelFunc
}

type waiter struct {
	use      Use
	admitted chan struct{}
}

// take waits until the caller may acquire a connection. The caller then calls give.
func (b *budget) take(ctx context.Context, use Use) error {
	w := b.enter(use)
	if w == nil || notify.Wait(ctx, w.admitted) {
		return nil
	}
	b.leave(w)
	return ctx.Err()
}

// enter returns nil if there is room at once.
func (b *budget) enter(use Use) *waiter {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hasRoomLocked(use) {
		b.inUse[use]++
		return nil
	}
	w := &waiter{use: use, admitted: make(chan struct{})}
	if use == Urgent {
		b.waiting = slices.Insert(b.waiting, 0, w)
	} else {
		b.waiting = append(b.waiting, w)
	}
	return w
}

func (b *budget) leave(w *waiter) {
	b.change(func() {
		i := slices.Index(b.waiting, w)
		if i < 0 { // It was admitted meanwhile.
			b.inUse[w.use]--
			return
		}
		b.waiting = slices.Delete(b.waiting, i, i+1)
	})
}

func (b *budget) give(use Use) { b.change(func() { b.inUse[use]-- }) }

// change runs apply under the lock, and then admits the waiters that fit.
func (b *budget) change(apply func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	apply()
	b.waiting = slices.DeleteFunc(b.waiting, func(w *waiter) bool {
		if !b.hasRoomLocked(w.use) {
			return false
		}
		b.inUse[w.use]++
		close(w.admitted)
		return true
	})
}

// pooledLimit returns the number of connections that the pool may use now.
func (b *budget) pooledLimit() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pooledLimitLocked()
}

func (b *budget) pooledLimitLocked() int {
	limit := b.size
	if b.stopListening != nil {
		limit--
	}
	if b.allowed > 0 {
		limit = min(limit, b.allowed)
	}
	return limit
}

func (b *budget) hasRoomLocked(use Use) bool {
	limit := b.pooledLimitLocked()
	ordinary := b.inUse[Jobs] + b.inUse[Stores]
	if ordinary+b.inUse[Urgent] >= limit {
		return false
	}
	// Jobs and Stores together leave one connection for Urgent. Each of the two also leaves one for the other.
	// In a budget too small for that, the limits are 1.
	ordinaryLimit := max(limit-1, 1)
	limitPerUse := max(limit-2, 1)
	return use == Urgent || (ordinary < ordinaryLimit && b.inUse[use] < limitPerUse)
}

// refused limits the budget to the open connections for a while. It reports whether there is one to wait for.
func (b *budget) refused(open, opening int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	isListening := b.stopListening != nil
	if isListening && open < 2 { // Polls can replace notifications.
		b.stopListening()
	}
	if b.allowed == 0 {
		time.AfterFunc(refusalMemory, func() { b.change(func() { b.allowed = 0 }) })
	}
	b.allowed = max(open, 1)
	return open+opening > 0
}

// startListening takes a connection out of the budget, unless it has none to spare. The budget calls
// stop if it needs that back.
func (b *budget) startListening(stop context.CancelFunc) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.allowed > 0 || b.size < minListeningSize {
		return false
	}
	b.stopListening = stop
	return true
}

func (b *budget) endListening() { b.change(func() { b.stopListening = nil }) }

func (b *budget) resize(size int) {
	b.change(func() {
		b.size = size
		if size < minListeningSize && b.stopListening != nil {
			b.stopListening()
		}
	})
}

func (b *budget) currentSize() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}
