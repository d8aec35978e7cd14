package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// This file is the worker's side of the race that actions_republish_start.go describes.

// promiseLocked answers a lock once, for a run that has not started.
func (r *run) promiseLocked(m *jobrecord.Marker) {
	if !r.isStarting && m.HoldsBack(&r.Subject) && !r.promisedTo.Equal(m.LockedUntil) {
		r.promisedTo = m.LockedUntil
		r.promisedAt = time.Now()
		r.mustAsk = true
		r.noteWaitingLocked(reasonBeingChanged)
		r.promiseWritten = r.recorder.buffer.written + len(r.recorder.buffer.updates)
	}
}

// begin sends a run with an open promise back to admission. It must not wait for the lock in its slot, where the
// grants of the other stages, such as a rate token, would grow old.
func (h *hooks) begin(ticket *core.Ticket) bool {
	r := ticket.Value.(*run)
	h.recorder.mu.Lock()
	defer h.recorder.mu.Unlock()
	r.isStarting = !r.mustAsk || h.skipsConfirmations()
	return r.isStarting
}

// isHeldBack reports whether a run must wait after lookUpBeforeStart: for a lock, or until its promise is stored.
func (r *run) isHeldBack(m *jobrecord.Marker) bool {
	r.recorder.mu.Lock()
	defer r.recorder.mu.Unlock()
	return m.HoldsBack(&r.Subject) || (r.mustAsk && !r.hooks.skipsConfirmations())
}

// lookUpBeforeStart is lookUp for runs that are about to start. It keeps the promises that were stored before it.
func (rec *Recorder) lookUpBeforeStart(ctx context.Context, runs []*run) (map[string]*jobrecord.Marker, error) {
	ids := make([]string, len(runs))
	promisedAt := map[*run]time.Time{}
	rec.mu.Lock()
	for i, r := range runs {
		ids[i] = r.Job.ID
		if r.mustAsk && rec.buffer.written >= r.promiseWritten {
			promisedAt[r] = r.promisedAt
		}
	}
	rec.mu.Unlock()
	markers, err := rec.health.lookUp(ctx, ids)
	if err != nil || len(promisedAt) == 0 {
		return markers, err
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for r, at := range promisedAt {
		if r.promisedAt.Equal(at) && !markers[r.Job.ID].HoldsBack(&r.Subject) {
			r.mustAsk = false
		}
	}
	return markers, nil
}

func (r *run) noteWaitingLocked(reason string) {
	r.started = r.recorder.uniqueNow()
	r.pending = nil
	u := r.updateLocked()
	if u != nil {
		u.Attempt.Outcome = core.OutcomeReleased
		u.Waiting = true
		u.Reason = reason
		// The update is queued now, because the job's outcome would otherwise be written first.
		r.recorder.buffer.queueLocked(u)
	}
}
