package tracking

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	evictBatch = 32
	// evictedResultTime is how long Wait still sees the outcome of an evicted job.
	evictedResultTime = 2 * time.Second
)

// space keeps finished records from filling a store, which may also be the broker.
type space struct {
	// headroom is the free memory of the store at the last check, in bytes.
	headroom  atomic.Int64
	allowance atomic.Int64 // bytes that may be written before the next check
	full      atomic.Bool  // the store is full and has nothing to evict

	mu       sync.Mutex
	warnedAt time.Time
}

// makeSpace evicts the oldest finished records until the store has headroom. Errors are left
// to the next check.
func (t *Tracker) makeSpace(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for {
		headroom, full, err := t.store.Headroom(ctx)
		t.space.headroom.Store(headroom)
		t.space.allowance.Store(max(headroom/4, 64<<10)) // a quarter, because the broker and other hosts write too
		if err != nil {
			return
		}
		if headroom >= 0 || !t.evict(ctx) {
			t.space.full.Store(full)
			return
		}
		t.space.mu.Lock()
		if time.Since(t.space.warnedAt) >= time.Minute {
			t.space.warnedAt = time.Now()
			t.options.Logger.Warn("tracking.evicting", "detail", "the store is nearly full, so the oldest finished records are deleted early",
				"fix", "raise maxmemory, lower tracking.retention or set tracking.payloads: false")
		}
		t.space.mu.Unlock()
	}
}

// evict deletes one batch and reports whether there was any.
func (t *Tracker) evict(ctx context.Context) (evicted bool) {
	var oldest []storage.Listed
	for _, state := range finishedStates {
		found, _ := t.store.scan(ctx, Query{State: state, Ascending: true, Limit: evictBatch}, 0)
		oldest = append(oldest, found...)
	}
	slices.SortFunc(oldest, func(a, b storage.Listed) int { return cmp.Compare(a.Seq, b.Seq) })
	now := time.Now()
	err := t.modifyListed(ctx, oldest[:min(len(oldest), evictBatch)], State.Finished, func(e *edit) {
		e.removed = true
		e.Attempts = nil
		e.due = e.FinishedAt.Add(evictedResultTime)
		evicted = true
		t.options.expire(e, now, t.contact.Unbroken(heartbeatInterval))
	})
	return evicted && err == nil
}
