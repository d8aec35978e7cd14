package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// Dropped is the number of updates that did not fit into the write buffer or a full store.
func (t *Tracker) Dropped() int64 { return t.dropped.Load() }

// Healthy reports whether the latest write and marker lookup succeeded.
func (t *Tracker) Healthy() bool { return !t.lookups.Down() && !t.writes.Down() }

// Check tests the connection to the store and its permissions. It changes no data.
func (t *Tracker) Check(ctx context.Context) error { return storeError(t.store.Check(ctx)) }

// checkInterval is a little less than the interval at which an idle engine checks its stages.
const checkInterval = 1900 * time.Millisecond

// isCheckDue lets the idle engines of an OS process share one check of a healthy store.
func (t *Tracker) isCheckDue() bool {
	now, last := time.Now().UnixMilli(), t.checkedAt.Load()
	return t.lookups.Down() || (now-last >= checkInterval.Milliseconds() && t.checkedAt.CompareAndSwap(last, now))
}

// skipCheck lets another successful read stand in for the next check, but not for the first.
func (t *Tracker) skipCheck(now time.Time) {
	if t.checkedAt.Load() != 0 {
		t.checkedAt.Store(now.UnixMilli())
	}
}

// health is the status of one kind of store call. A replica, for example, refuses writes but
// still answers lookups.
type health struct {
	operation string
	storehealth.Status
	outage warn.Outage
}

// writeErrorReporter lets a host report refused writes and slow lookups.
type writeErrorReporter = writeerr.Reporter //nolint:unused // Another package calls its promoted method.

// observe records the result of a store call and logs an outage.
func (t *Tracker) observe(h *health, err error, began time.Time) {
	if t.running.Err() != nil {
		return
	}
	if h == &t.writes {
		writeerr.Report(t, writeerr.Store, err)
	}
	h.Observe(err, began)
	if err != nil {
		h.outage.Failed(t.options.Logger).Warn("tracking.store_down", "operation", h.operation, "error", mask.URL(err.Error()))
		return
	}
	h.outage.Ended(t.options.Logger).Info("tracking.store_up", "operation", h.operation, "dropped", t.Dropped())
}
