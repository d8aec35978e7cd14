package track

import (
	"context"
	"log/slog"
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
	store entryStore
	rules *jobrecord.Rules
	log   *slog.Logger

	// wrote reports a write since the last round of maintenance, which clears it.
	wrote atomic.Bool
	// headroom is the free memory of the store at the last check, in bytes.
	headroom  atomic.Int64
	allowance atomic.Int64 // bytes that may be written before the next check
	full      atomic.Bool  // the store is full and has nothing to evict

	mu                sync.Mutex
	warnedAt, notedAt time.Time
}

// makeSpace evicts the oldest finished records until the store has headroom. Errors are left
// to the next check.
func (s *space) makeSpace(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for {
		headroom, full, err := s.store.Headroom(ctx)
		s.headroom.Store(headroom)
		s.allowance.Store(max(headroom/4, 64<<10)) // a quarter, because the broker and other hosts write too
		if err != nil {
			return
		}
		states := finishedStates[:]
		if !full && headroom > -failureReserve {
			states = []tracking.State{tracking.StateComplete}
		}
		if headroom >= 0 || !s.evict(ctx, states) {
			s.full.Store(full)
			return
		}
		s.reportEviction(ctx)
	}
}

// reportEviction tells the log and the store, each once a minute.
func (s *space) reportEviction(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.warnedAt) >= time.Minute {
		s.warnedAt = now
		s.log.Warn("tracking.evicting", "detail", "the store is nearly full, so the oldest finished records are deleted early, successes first",
			"fix", "raise maxmemory, set tracking.max_complete, lower tracking.retention or set tracking.payloads: false")
	}
	memory := s.store.ServerMemory()
	if memory == nil || now.Sub(s.notedAt) < time.Minute {
		return
	}
	// A store that is still full refuses the note, so the next batch tries again.
	err := memory.NoteEviction(ctx, now)
	if err == nil {
		s.notedAt = now
	}
}

// evict deletes one batch of the first of the states that has records, and reports whether there was any.
func (s *space) evict(ctx context.Context, states []tracking.State) bool {
	for _, state := range states {
		oldest, err := s.store.scan(ctx, tracking.Query{State: state, Ascending: true, Limit: evictBatch}, 0)
		if err != nil {
			return false
		}
		if len(oldest) > 0 {
			return s.evictListed(ctx, oldest, state)
		}
	}
	return false
}

func (s *space) evictListed(ctx context.Context, oldest []recordstore.Listed, state tracking.State) (evicted bool) {
	now := time.Now()
	err := s.store.modifyListed(ctx, oldest, state, func(e *jobrecord.Edit) {
		e.Removed = true
		e.Attempts = nil
		e.Due = e.FinishedAt.Add(evictedResultTime)
		evicted = true
		s.rules.Expire(e, now, 0)
	})
	return evicted && err == nil
}

// IsStoreFull reports whether the store has reached its memory limit. It changes no data.
func (rt *Retention) IsStoreFull(ctx context.Context) (bool, error) {
	_, full, err := rt.store.Headroom(ctx)
	return full, storeError(err)
}

// use counts written bytes, and checks the store's free memory once they exceed the allowance.
func (s *space) use(ctx context.Context, size int) {
	if s.allowance.Add(-int64(size)) < 0 {
		s.makeSpace(ctx)
	}
}
