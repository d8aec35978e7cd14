package workflow

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

const (
	// evictBatch is the most workflows that one poll deletes from a full store.
	evictBatch = 200
	// minKept is how long a finished workflow is safe from eviction, so that its waiters see its end.
	minKept = 2 * time.Second
	// evictLogInterval is the least time between two warnings.
	evictLogInterval = time.Minute
)

// evict deletes the oldest finished workflows while the store is nearly full, and returns their number.
// An operator may still want to retry a failed or cancelled one, so those go only when it is full.
func (d *driver) evict(ctx context.Context, st model.Store) (evicted int) {
	for _, state := range []model.State{model.Succeeded, model.Cancelled, model.Failed} {
		needsRoom := func() bool {
			bytes, full, err := st.FreeSpace(ctx)
			return err == nil && (full || (bytes < 0 && state == model.Succeeded))
		}
		if !needsRoom() {
			break
		}
		oldest, _, _ := st.Headers(ctx, model.Listing{State: state, Oldest: true, Limit: evictBatch - evicted}) // the store logs an error
		for _, h := range oldest {
			if h.Now.Sub(h.FinishedAt) < minKept || d.remove(ctx, h) != nil {
				continue
			}
			evicted++
			if !needsRoom() {
				break
			}
		}
		if evicted == evictBatch {
			break
		}
	}
	if evicted > 0 && d.isDue(&d.evictLoggedAt, evictLogInterval) {
		d.Logger().Warn("workflows.evicting", "detail", "the state store is nearly full, so the oldest finished workflows are deleted early",
			"fix", "raise maxmemory, lower workflows.retention or store smaller results")
	}
	return evicted
}

// isDue reports whether an interval has passed since a time, and if so sets that time to now.
func (d *driver) isDue(last *time.Time, interval time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(*last) < interval {
		return false
	}
	*last = time.Now()
	return true
}
