package track

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	evictBatch = 32
	// failureReserve is how many bytes of a store's reserve are used before dead and discarded records go. Finished
	// workflows are evicted as soon as there is no headroom, so they go first.
	failureReserve = 1 << 20
	// evictedResultTime is how long Wait still sees the outcome of an evicted job.
	evictedResultTime = 2 * time.Second
)

// space keeps finished records from filling a store, which may also be the broker.
type space struct {
	// headroom is the free memory of the store at the last check, in bytes.
	headroom  atomic.Int64
	allowance atomic.Int64 // bytes that may be written before the next check
	full      atomic.Bool  // the store is full and has nothing to evict

	mu                sync.Mutex
	warnedAt, notedAt time.Time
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
		states := finishedStates[:]
		if !full && headroom > -failureReserve {
			states = []tracking.State{tracking.StateComplete}
		}
		if headroom >= 0 || !t.evict(ctx, states) {
			t.space.full.Store(full)
			return
		}
		t.reportEviction(ctx)
	}
}

// reportEviction tells the log and the store, each once a minute.
func (t *Tracker) reportEviction(ctx context.Context) {
	t.space.mu.Lock()
	defer t.space.mu.Unlock()
	now := time.Now()
	if now.Sub(t.space.warnedAt) >= time.Minute {
		t.space.warnedAt = now
		t.options.Logger.Warn("tracking.evicting", "detail", "the store is nearly full, so the oldest finished records are deleted early, successes first",
			"fix", "raise maxmemory, set tracking.max_complete, lower tracking.retention or set tracking.payloads: false")
	}
	memory := t.store.ServerMemory()
	if memory == nil || now.Sub(t.space.notedAt) < time.Minute {
		return
	}
	// A store that is still full refuses the note, so the next batch tries again.
	err := memory.NoteEviction(ctx, now)
	if err == nil {
		t.space.notedAt = now
	}
}

// evict deletes one batch of the first of the states that has records, and reports whether there was any.
func (t *Tracker) evict(ctx context.Context, states []tracking.State) bool {
	for _, state := range states {
		oldest, err := t.store.scan(ctx, tracking.Query{State: state, Ascending: true, Limit: evictBatch}, 0)
		if err != nil {
			return false
		}
		if len(oldest) > 0 {
			return t.evictListed(ctx, oldest, state)
		}
	}
	return false
}

func (t *Tracker) evictListed(ctx context.Context, oldest []recordstore.Listed, state tracking.State) (evicted bool) {
	now := time.Now()
	err := t.modifyListed(ctx, oldest, state, func(e *jobrecord.Edit) {
		e.Removed = true
		e.Attempts = nil
		e.Due = e.FinishedAt.Add(evictedResultTime)
		evicted = true
		t.rules.Expire(e, now, t.contact.Unbroken(heartbeatInterval))
	})
	return evicted && err == nil
}
