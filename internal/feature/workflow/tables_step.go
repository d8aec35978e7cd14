package workflow

import (
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/table"
)

// maxInlineList is the length in bytes of the longest list of steps that a stepRow holds itself.
const maxInlineList = 200

type listKind string

const (
	listNeeds listKind = "needs"
	listAdded listKind = "added"
)

// blankStep returns a waiting step without any history.
func blankStep(run string, index int) stepRow {
	return stepRow{
		Run: run, Step: index, State: jobWaiting, Condition: WhenSucceeded,
		Phase: phaseOpen, WorstNeed: needFine, FirstWaiter: noStep, NextStep: noStep,
	}
}

func (s *stepRow) job() jobRef {
	return jobRef{ref: ref{run: s.Run, index: s.Step}, revision: s.Revision}
}

func (s *stepRow) jobKey() jobRow { return jobRow{Run: s.Run, Step: s.Step} }

func (s *stepRow) resultKey() resultRow { return resultRow{Run: s.Run, Step: s.Step} }

func (s *stepRow) listKey(kind listKind) longListRow {
	return longListRow{Run: s.Run, Step: s.Step, Kind: kind}
}

// outboxEntry is for the current job. Without a time it serves as a key.
func (s *stepRow) outboxEntry(leasedUntil time.Time) outboxRow {
	entry := s.job().outboxKey(s.Process)
	entry.LeasedUntil = leasedUntil
	return entry
}

func (j jobRef) outboxKey(process string) outboxRow {
	return outboxRow{Run: j.run, Step: j.index, Revision: j.revision, Process: process}
}

func (j jobRef) withdrawnKey(process string) withdrawnRow {
	return withdrawnRow{Run: j.run, Step: j.index, Revision: j.revision, Process: process}
}

// isCleanup reports whether a step was released after a failure among its needs.
func (s *stepRow) isCleanup() bool { return s.Condition != WhenSucceeded && s.WorstNeed == needFailure }

func (s *stepRow) listColumns(kind listKind) (inline *indexRanges, bytes *int) {
	if kind == listNeeds {
		return &s.Needs, &s.NeedsBytes
	}
	return &s.Added, &s.AddedBytes
}

// longBytes returns the length of a list that has a row of its own, or 0.
func (s *stepRow) longBytes(kind listKind) int {
	inline, bytes := s.listColumns(kind)
	return *bytes - len(*inline)
}

// list reports false if the step has been deleted since it was read.
func (s *stepRow) list(tx *table.Tx, kind listKind) (steps indexRanges, found bool) {
	if s.longBytes(kind) == 0 {
		inline, _ := s.listColumns(kind)
		return *inline, true
	}
	row, found := longListRows.Get(tx, s.listKey(kind))
	return row.Steps, found
}

// setList takes a list that is no shorter than the present one.
func (s *stepRow) setList(tx *table.Tx, kind listKind, steps indexRanges) {
	inline, bytes := s.listColumns(kind)
	*inline, *bytes = steps, len(steps)
	if len(steps) > maxInlineList {
		*inline = ""
		longListRows.Put(tx, longListRow{Run: s.Run, Step: s.Step, Kind: kind, Steps: steps})
	}
}

func (s *stepRow) setResult(tx *table.Tx, result string) {
	s.ResultBytes = len(result)
	if result == "" {
		resultRows.Delete(tx, s.resultKey())
		return
	}
	resultRows.Put(tx, resultRow{Run: s.Run, Step: s.Step, Result: result})
}

func (s *stepRow) lastAttempt() attempt {
	return attempt{number: s.Attempt, started: utc(s.StartedAt), ended: utc(s.EndedAt), reason: s.Reason, err: s.Error}
}

// setAttempt keeps milliseconds, as every store does.
func (s *stepRow) setAttempt(a *attempt) {
	if a != nil {
		s.Attempt, s.Reason, s.Error = a.number, a.reason, a.err
		s.StartedAt, s.EndedAt = a.started.Truncate(time.Millisecond), a.ended.Truncate(time.Millisecond)
	}
}

// brokerJob is what is known about the job of a step at the broker.
type brokerJob struct {
	due                time.Time
	attempt, timesLost int
	returnedBy         string // a delivery
}

// atBroker describes only the job of the current revision.
func (s *stepRow) atBroker() (job brokerJob, known bool) {
	if s.QueuedDueAt.IsZero() || s.QueuedRevision != s.Revision {
		return job, false
	}
	return brokerJob{due: s.QueuedDueAt, attempt: s.QueuedAttempt, timesLost: s.TimesLost, returnedBy: s.ReturnedBy}, true
}

func (s *stepRow) setAtBroker(job brokerJob) {
	s.QueuedRevision, s.QueuedDueAt, s.QueuedAttempt = s.Revision, job.due, job.attempt
	s.TimesLost, s.ReturnedBy = job.timesLost, job.returnedBy
}

// leaseEnd is zero for a lease that is too far ahead, which comes from a clock that has gone back since.
func (s *stepRow) leaseEnd(now time.Time) time.Time {
	if isFromWrongClock(s.LeasedUntil, now) {
		return time.Time{}
	}
	return s.LeasedUntil
}

// holder returns the delivery whose lease has not expired, or "".
func (s *stepRow) holder(now time.Time) string {
	if s.leaseEnd(now).After(now) {
		return s.LeaseOwner
	}
	return ""
}

func (s *stepRow) lease(owner string, now time.Time) {
	s.LeaseOwner, s.LeasedUntil = owner, now.Add(leaseTime)
}

func (s *stepRow) endLease() { s.LeaseOwner, s.LeasedUntil = "", time.Time{} }

// wasCleaning reports whether a step was a running cleanup step when the workflow was resumed.
func (w *workflowRow) wasCleaning(s *node) bool {
	return w.CleaningSteps != "" && strings.Contains(","+w.CleaningSteps, ","+strconv.Itoa(s.Step)+",")
}

// stops reports whether a cancellation or timeout of the workflow covers a step.
func (w *workflowRow) stops(s *node) bool {
	return w.StopLevel == stopAll || w.StopLevel == stopQueued && s.Condition == WhenSucceeded
}

func isFromWrongClock(leasedUntil, now time.Time) bool { return leasedUntil.Sub(now) > 2*leaseTime }

func hasPassed(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func utc(at time.Time) time.Time {
	if at.IsZero() {
		return time.Time{}
	}
	return at.UTC()
}
