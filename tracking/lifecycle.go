package tracking

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// transition returns the state and event that follow the outcome of a run.
func transition(outcome core.Outcome) (State, EventName) {
	switch outcome {
	case core.OutcomeSuccess:
		return StateComplete, EventComplete
	case core.OutcomeDead:
		return StateDead, EventFailed
	case core.OutcomeDiscarded:
		return StateDiscarded, EventDiscard
	case core.OutcomeRequeued:
		return StateFailed, EventFailedAttempt
	case core.OutcomeDeferred:
		return StateDelayed, EventEnqueue
	case core.OutcomeReleased:
		return StateInactive, EventEnqueue
	case OutcomeLost:
		return StateInactive, EventError
	}
	return StateActive, EventStart
}

// conclude moves a record to the state that follows an outcome.
func (e *edit) conclude(outcome core.Outcome, reason, errText string, at time.Time) {
	state, event := transition(outcome)
	if e.Cancelled && state != StateComplete {
		state, event = StateDiscarded, EventDiscard
		reason, errText = core.ReasonCancelled, core.ErrCancelled.Error()
	}
	e.State = state
	e.Reason = reason
	e.Error = errText
	e.reports = 0
	switch state {
	case StateComplete:
		e.Progress.Done = e.Progress.Total
		e.Progress.Percent = 100
	case StateFailed:
		e.FailedAt = at
		e.Result = nil
	case StateDead:
		e.FailedAt = at
	}
	if state.Finished() {
		e.FinishedAt = at
		e.stepAt = time.Time{}
	}
	e.emit(event, at)
	if state == StateComplete && e.removeOnComplete {
		e.remove(at)
	}
}

// isDelayed reports whether the job waits for the end of a delay, which may be that of a retry.
func (r *record) isDelayed() bool { return r.State == StateDelayed || r.State == StateFailed }

// promote ends the delay of a job, if it has one.
func (e *edit) promote(at time.Time) {
	if !e.isDelayed() {
		return
	}
	e.State = StateInactive
	e.emit(EventPromotion, at)
}

// remove hides a record. Its state and result stay for callers of Wait.
func (e *edit) remove(now time.Time) {
	e.removed = true
	e.Attempts = nil
	e.Progress.Data = nil
	e.emit(EventRemove, now)
}

// touch marks a record as changed and sets the time at which it is next due.
func (o *Options) touch(e *edit, now time.Time) {
	e.changed = true
	e.UpdatedAt = now
	e.publishes = slices.DeleteFunc(e.publishes, func(p publish) bool { return p.cancelled && !p.current && now.After(p.until) })
	switch {
	case e.removed:
		e.due = now.Add(min(time.Minute, o.Retention))
	case e.State == StateActive:
		e.due = now.Add(activeLease)
	case e.BlocksKey() && e.RunAt.IsZero(): // It waits for an operator.
		e.due = now.Add(o.retention(StateInactive))
	case e.State == StateDelayed || e.State == StateFailed:
		e.due = e.RunAt
	case e.State.Finished():
		e.due = e.FinishedAt.Add(o.retention(e.State))
	default:
		e.due = now.Add(o.retention(e.State))
	}
}

// expire handles a record whose due time has passed: its delay, its worker's lease or its
// retention has ended. reachableFor is the time since the latest outage of the store.
func (o *Options) expire(e *edit, now time.Time, reachableFor time.Duration) {
	e.changed = true
	if e.due.After(now) {
		// The record has changed since the store listed it.
		return
	}
	switch {
	case e.visible() && e.State == StateActive && reachableFor < activeLease:
		e.due = now.Add(activeLease - reachableFor)
	case e.visible() && e.State == StateActive:
		e.closeLostAttempts(time.Time{})
		e.conclude(OutcomeLost, "", "the worker stopped reporting", now)
		o.touch(e, now)
	case e.visible() && e.isDelayed():
		e.promote(now)
		o.touch(e, now)
	case e.cancelledUntil().After(now):
		process := ""
		if slices.ContainsFunc(e.publishes, publish.stale) { // they count against its queue
			process = e.Process
		}
		e.Job = Job{ID: e.ID, Seq: e.Seq, Process: process, State: StateInactive}
		e.removed = true
		e.due = e.cancelledUntil()
		e.earlierResult = nil
		e.origin = ""
	default:
		e.removed = true
		e.deleted = true
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
