package jobrecord

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Transition returns the state and event that follow the outcome of a run.
func Transition(outcome core.Outcome) (State, string) {
	switch outcome {
	case core.OutcomeSuccess:
		return StateComplete, eventComplete
	case core.OutcomeDead:
		return StateDead, eventFailed
	case core.OutcomeDiscarded:
		return StateDiscarded, eventDiscard
	case core.OutcomeRequeued:
		return StateFailed, eventFailedAttempt
	case core.OutcomeDeferred:
		return StateDelayed, EventEnqueue
	case core.OutcomeReleased:
		return StateInactive, EventEnqueue
	case OutcomeLost:
		return StateInactive, eventError
	}
	return StateActive, eventStart
}

// Conclude moves a record to the state that follows an outcome.
func (e *Edit) Conclude(outcome core.Outcome, reason, errText string, at time.Time) {
	state, event := Transition(outcome)
	if e.Cancelled && state != StateComplete {
		state, event = StateDiscarded, eventDiscard
		reason, errText = jobrun.ReasonCancelled, jobrun.ErrCancelled.Error()
	}
	e.State = state
	e.Reason = reason
	e.Error = errText
	e.Reports = 0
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
		e.StepAt = time.Time{}
	}
	e.emit(event, at)
	if state == StateComplete && e.RemoveOnComplete {
		e.Remove(at)
	}
}

// IsDelayed reports whether the job waits for the end of a delay, which may be that of a retry.
func (r *Record) IsDelayed() bool { return r.State == StateDelayed || r.State == StateFailed }

// Promote ends the delay of a job, if it has one.
func (e *Edit) Promote(at time.Time) {
	if !e.IsDelayed() {
		return
	}
	e.State = StateInactive
	e.emit(eventPromotion, at)
}

// Remove hides a record. Its state and result stay for callers of Wait.
func (e *Edit) Remove(now time.Time) {
	e.Removed = true
	e.Attempts = nil
	e.Progress.Data = nil
	e.emit(eventRemove, now)
}

// Touch marks a record as changed and sets the time at which it is next due.
func (r *Rules) Touch(e *Edit, now time.Time) {
	e.Changed = true
	e.UpdatedAt = now
	e.Publishes = slices.DeleteFunc(e.Publishes, func(p Publish) bool { return p.Cancelled && !p.Current && now.After(p.Until) })
	switch {
	case e.Removed:
		e.Due = now.Add(min(time.Minute, r.Default))
	case e.State == StateActive:
		e.Due = now.Add(ActiveLease)
	case BlocksKey(e.Reason) && e.RunAt.IsZero(): // It waits for an operator.
		e.Due = now.Add(r.Retention(StateInactive))
	case e.State == StateDelayed || e.State == StateFailed:
		e.Due = e.RunAt
	case e.State.Finished():
		e.Due = e.FinishedAt.Add(r.Retention(e.State))
	default:
		e.Due = now.Add(r.Retention(e.State))
	}
}

// Expire handles a record whose due time has passed: its delay, its worker's lease or its
// retention has ended. reachableFor is the time since the latest outage of the store.
func (r *Rules) Expire(e *Edit, now time.Time, reachableFor time.Duration) {
	e.Changed = true
	if e.Due.After(now) {
		// The record has changed since the store listed it.
		return
	}
	switch {
	case e.Visible() && e.State == StateActive && reachableFor < ActiveLease:
		e.Due = now.Add(ActiveLease - reachableFor)
	case e.Visible() && e.State == StateActive:
		e.markOpenAttemptsLost(time.Time{})
		e.Conclude(OutcomeLost, "", "the worker stopped reporting", now)
		r.Touch(e, now)
	case e.Visible() && e.IsDelayed():
		e.Promote(now)
		r.Touch(e, now)
	case e.cancelledUntil().After(now):
		process := ""
		if slices.ContainsFunc(e.Publishes, Publish.Stale) { // they count against its queue
			process = e.Process
		}
		e.Summary = Summary{ID: e.ID, Seq: e.Seq, Process: process, State: StateInactive}
		e.Removed = true
		e.Due = e.cancelledUntil()
		e.EarlierResult = nil
		e.PublishedAs = ""
	default:
		e.Removed = true
		e.Deleted = true
	}
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// ReasonLost is the Reason of a discarded job that has left its queue without a recorded outcome. It may have
// succeeded. If a worker reports the job after all, the record follows that.
const ReasonLost = "lost"

// reopenIfSentAgain follows a sender that repeats a lost publish, as a workflow does with its step.
func (r *Rules) reopenIfSentAgain(e *Edit, p *Publish, u *Update, now time.Time) {
	isLost := e.Visible() && e.Reason == ReasonLost
	if isLost && p.Current && !p.Cancelled && !u.At.Before(e.FinishedAt) {
		e.ReopenIfLost()
		e.Address = u.Place.Address
		r.Touch(e, now)
	}
}

// ReopenIfLost takes back MarkLost.
func (e *Edit) ReopenIfLost() {
	if e.State != StateDiscarded || e.Reason != ReasonLost {
		return
	}
	e.State = StateInactive
	e.Reason = ""
	e.Error = ""
	e.FinishedAt = time.Time{}
}

// Erase is remove that also drops what callers of Wait could still read.
func (e *Edit) Erase(now time.Time) {
	if e.Reason != jobrun.ReasonCancelled {
		e.Error = ""
	}
	if e.State == StateComplete && e.Result != nil {
		e.Reason = ReasonResultNotStored
		e.Error = "the job has been removed"
	}
	e.Result = nil
	e.EarlierResult = nil
	for i := range e.Publishes {
		e.Publishes[i].UniqueKey = ""
	}
	e.Remove(now)
}
