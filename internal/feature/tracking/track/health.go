package track

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// health follows the calls to the store. It makes the lookups of markers itself, because their delay is part of it.
type health struct {
	writeerr.Reporter

	store entryStore
	log   *slog.Logger

	lookups, writes callStatus
	// dropped counts the updates that did not fit into the write buffer or a full store.
	dropped atomic.Int64
	// lookupTime is the duration of the latest lookup that got an answer.
	lookupTime atomic.Int64
	// slowLookups counts the consecutive lookups that were slow.
	slowLookups atomic.Int64
	checkedAt   atomic.Int64 // Unix milliseconds; see isCheckDue
	// isDraining is set during Tracker.Drain, whose errors go to its caller and are no outage.
	isDraining atomic.Bool
}

func newHealth(store entryStore, log *slog.Logger) *health {
	return &health{store: store, log: log, lookups: callStatus{operation: "lookup"}, writes: callStatus{operation: "write"}}
}

func (h *health) isUp() bool { return !h.lookups.Down() && !h.writes.Down() }

// needsProbes reports whether lookups must go on without jobs, to find out when the store has recovered.
func (h *health) needsProbes() bool { return h.lookups.Down() || h.isSlow() }

// checkInterval is a little less than the interval at which an idle engine checks its stages.
const checkInterval = 1900 * time.Millisecond

// isCheckDue lets the idle engines of an OS process share one check of a healthy store.
func (h *health) isCheckDue() bool {
	now, last := time.Now().UnixMilli(), h.checkedAt.Load()
	return h.lookups.Down() || (now-last >= checkInterval.Milliseconds() && h.checkedAt.CompareAndSwap(last, now))
}

// skipCheck lets another successful read stand in for the next check, but not for the first.
func (h *health) skipCheck(now time.Time) {
	if h.checkedAt.Load() != 0 {
		h.checkedAt.Store(now.UnixMilli())
	}
}

// callStatus is the status of one kind of store call. A replica, for example, refuses writes but
// still answers lookups.
type callStatus struct {
	operation string
	storehealth.Status
	outage warn.Outage
}

// observe records the result of a store call and logs an outage.
func (h *health) observe(call *callStatus, err error, began time.Time) {
	if err != nil && h.isDraining.Load() {
		return
	}
	if call == &h.writes {
		writeerr.Report(h, writeerr.Store, err)
	}
	call.Observe(err, began)
	if err != nil {
		call.outage.Failed(h.log).Warn("tracking.store_down", "operation", call.operation, "error", mask.URL(err.Error()))
		return
	}
	call.outage.Ended(h.log).Info("tracking.store_up", "operation", call.operation, "dropped", h.dropped.Load())
}
