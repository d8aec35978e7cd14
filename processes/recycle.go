package processes

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// recycledError reports that a healthy engine stopped at a Recycle limit.
type recycledError struct {
	limit     string // the limit that was reached: jobs, memory or time
	unsettled error  // the engine's *jobrun.UnsettledError, if any
}

func (e *recycledError) Error() string { return "recycled after its limit of " + e.limit }

// recycler detects when an engine reaches a Recycle limit.
type recycler struct {
	limits   Recycle
	ctx      context.Context // cancelled at a limit, with a *recycledError as the cause
	cancel   context.CancelCauseFunc
	finished atomic.Int64
	timer    *time.Timer
}

// newRecycler returns a recycler whose context is also cancelled with winding. Call stop to
// release its timer.
func newRecycler(winding context.Context, limits Recycle) (r *recycler, stop func()) {
	r = &recycler{limits: limits}
	r.ctx, r.cancel = context.WithCancelCause(winding)
	if limits.After > 0 {
		uptime := limits.After + time.Duration(rand.Int64N(int64(limits.After)/10+1))
		r.timer = time.AfterFunc(uptime, func() { r.trigger("time") })
	}
	return r, func() {
		if r.timer != nil {
			r.timer.Stop()
		}
		r.cancel(nil)
	}
}

func (r *recycler) trigger(limit string) { r.cancel(&recycledError{limit: limit}) }

// countJob counts a finished job towards Recycle.Jobs.
func (r *recycler) countJob(e *core.Event) {
	if r.limits.Jobs > 0 && e.Outcome != core.OutcomeReleased && r.finished.Add(1) == int64(r.limits.Jobs) {
		r.trigger("jobs")
	}
}
