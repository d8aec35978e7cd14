package tablestore

import (
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state/table"
)

// blankStep returns a waiting step without any history.
func blankStep(run string, index int) stepRow {
	return stepRow{
		Run: run, Step: index, State: jobWaiting, Condition: model.WhenSucceeded,
		Phase: phaseOpen, WorstNeed: NeedFine,
	}
}

func (s *stepRow) job() model.JobRef {
	return model.JobRef{Ref: model.Ref{Run: s.Run, Index: s.Step}, Revision: s.Revision}
}

func (s *stepRow) jobKey() jobRow { return jobRow{Run: s.Run, Step: s.Step} }

func (s *stepRow) resultKey() resultRow { return resultRow{Run: s.Run, Step: s.Step} }

// unpublishedEntry is for the current job. Without a time it serves as a key.
func (s *stepRow) unpublishedEntry(leasedUntil time.Time) unpublishedRow {
	entry := unpublishedKey(s.job(), s.Process)
	entry.LeasedUntil = leasedUntil
	return entry
}

func unpublishedKey(j model.JobRef, process string) unpublishedRow {
	return unpublishedRow{Run: j.Run, Step: j.Index, Revision: j.Revision, Process: process}
}

func withdrawnKey(j model.JobRef, process string) withdrawnRow {
	return withdrawnRow{Run: j.Run, Step: j.Index, Revision: j.Revision, Process: process}
}

// isCleanup reports whether a step was released after a failure among its needs.
func (s *stepRow) isCleanup() bool { return model.CleansUp(s.Condition) && s.WorstNeed == NeedFailure }

func (s *stepRow) isSignal() bool { return s.Process == "" }

// isComplete reports whether a step and all that it added have ended.
func (s *stepRow) isComplete() bool { return s.isFinal() || s.Phase == phaseFailed }

// isFinal reports whether a step is complete in a way that no retry changes.
func (s *stepRow) isFinal() bool { return s.Phase == phaseComplete || s.Phase == phaseHandled }

// outcome is for a complete step.
func (s *stepRow) outcome() NeedOutcome {
	switch {
	case s.Phase == phaseFailed:
		return NeedFailure
	case s.Phase == phaseHandled:
		return NeedHandled
	case s.State == jobUnneeded:
		return NeedUnneeded
	}
	return NeedFine
}

func (s *stepRow) closeNeed(outcome NeedOutcome) {
	if outcome == NeedFine && s.Condition == model.WhenAny {
		outcome = needSucceeded
	}
	s.OpenNeeds--
	s.WorstNeed = worse(s.WorstNeed, outcome)
}

// isNeeded reports whether the outcomes of its needs meet the condition of a step.
func (s *stepRow) isNeeded() bool {
	switch s.Condition {
	case model.WhenAlways:
		return true
	case model.WhenFailed:
		return s.WorstNeed == NeedFailure || s.WorstNeed == NeedHandled
	case model.WhenFallback:
		return s.WorstNeed == NeedHandled
	}
	return s.WorstNeed == NeedFine || s.WorstNeed == needSucceeded
}

// isReady reports whether to evaluate a step. A first step is evaluated after each of its needs.
func (s *stepRow) isReady() bool {
	hasWaited := s.OpenNeeds == 0 || s.Condition == model.WhenFirst
	return s.State == jobWaiting && s.Activated && hasWaited
}

func (s *stepRow) setResult(tx *table.Tx, result string) {
	s.ResultBytes = len(result)
	if result == "" {
		resultRows.Delete(tx, s.resultKey())
		return
	}
	resultRows.Put(tx, resultRow{Run: s.Run, Step: s.Step, Result: result})
}

func (s *stepRow) lastAttempt() model.Attempt {
	return model.Attempt{
		Number: s.Attempt, Started: s.StartedAt.UTC(), Ended: s.EndedAt.UTC(), Reason: s.Reason, Err: s.Error,
		Due: s.SignalDueAt.UTC(), Signalled: s.SignalledAt.UTC(), Sender: s.Sender,
	}
}

// SetAttempt keeps milliseconds, as every store does.
func (s *stepRow) setAttempt(a *model.Attempt) {
	if a != nil {
		s.Attempt = a.Number
		s.Reason = a.Reason
		s.Error = a.Err
		s.StartedAt = a.Started.Truncate(time.Millisecond)
		s.EndedAt = a.Ended.Truncate(time.Millisecond)
	}
}

// brokerJob is what is known about the job of a step at the broker.
type brokerJob struct {
	due                time.Time
	attempt, timesLost int
	returnedBy         string // the owner name of the delivery that has returned the job
}

// atBroker describes only the job of the current revision.
func (s *stepRow) atBroker() (job brokerJob, known bool) {
	if s.QueuedDueAt.IsZero() || s.QueuedRevision != s.Revision {
		return job, false
	}
	return brokerJob{due: s.QueuedDueAt, attempt: s.QueuedAttempt, timesLost: s.TimesLost, returnedBy: s.ReturnedBy}, true
}

func (s *stepRow) setAtBroker(job brokerJob) {
	s.QueuedRevision = s.Revision
	s.QueuedDueAt = job.due
	s.QueuedAttempt = job.attempt
	s.TimesLost = job.timesLost
	s.ReturnedBy = job.returnedBy
}

// leaseEnd is zero for a lease that is too far ahead, which comes from a clock that has gone back since.
func (s *stepRow) leaseEnd(now time.Time) time.Time {
	if isFromWrongClock(s.LeasedUntil, now) {
		return time.Time{}
	}
	return s.LeasedUntil
}

// currentOwner returns the delivery whose lease has not expired, or "".
func (s *stepRow) currentOwner(now time.Time) string {
	if s.leaseEnd(now).After(now) {
		return s.LeaseOwner
	}
	return ""
}

func (s *stepRow) lease(owner string, now time.Time) {
	s.LeaseOwner = owner
	s.LeasedUntil = now.Add(LeaseTime)
}

func (s *stepRow) endLease() {
	s.LeaseOwner = ""
	s.LeasedUntil = time.Time{}
}

// wasCleaning reports whether a step was a running cleanup step when the workflow was resumed.
func (w *WorkflowRow) wasCleaning(s *node) bool {
	return w.CleaningSteps != "" && strings.Contains(","+w.CleaningSteps, ","+strconv.Itoa(s.Step)+",")
}

// stops reports whether a cancellation or timeout of the workflow covers a step.
func (w *WorkflowRow) stops(s *node) bool {
	return w.StopLevel == stopAll || (w.StopLevel == stopQueued && !model.CleansUp(s.Condition))
}

func isFromWrongClock(leasedUntil, now time.Time) bool { return leasedUntil.Sub(now) > 2*LeaseTime }

func hasPassed(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }
