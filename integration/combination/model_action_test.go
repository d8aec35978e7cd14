package combination

import (
	"cmp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/tracking"
)

// addHastyActions reschedules some jobs just as they start, and others while they wait for their retry.
func (s *scenario) addHastyActions() {
	var steps []step
	for _, next := range s.steps {
		steps = append(steps, next)
		isAimedAt := slices.ContainsFunc(s.steps, func(fault step) bool { return fault.during == next.job })
		if next.action != actPublish || next.job.Serial%4 != 3 || isAimedAt {
			continue
		}
		hasty := step{action: actReschedule, job: next.job, duration: time.Second}
		if next.job.Results[0] == "RETRY" {
			hasty.after = next.job.Work + admissionTTL
		}
		steps = append(steps, hasty)
	}
	s.steps = steps
}

// actionsHaveTheirEffect checks the operations that have reported success. The rules cancel, pause and time check more
// of their effects.
func (m model) actionsHaveTheirEffect() {
	for _, p := range m.publishes {
		old := lastOf(m.versionsOf(p), func(other *publish) bool { return other.cause.index < p.cause.index })
		// After an operation that has failed, it is unknown which publish the record shows.
		if p.cause.is(actRetry, actReschedule) && p.cause.err == nil && old.cause.err == nil {
			m.replacedJobStaysAway(old, p.cause)
			m.replacementResumes(old, p)
		}
		for _, e := range p.takings {
			if e.isOnQueue() && e.err == nil && !e.isOfRollout {
				m.takenJobHasLeft(p, e)
			}
		}
	}
	for _, e := range m.events {
		if e.is(actRemove, actErase) && e.job != nil && e.err == nil {
			m.removedRecordIsGone(e)
		}
	}
}

// replacedJobStaysAway checks that the old publish of a job does not run beside or instead of the new one.
func (m model) replacedJobStaysAway(old *publish, e *event) {
	// The retry of a cancelled job replaces nothing, and the rule cancel covers its old publish.
	if m.mayBeCancelledBefore(old, e.index) {
		return
	}
	extra := lastOf(old.runs, func(r *run) bool {
		isInterrupted := r.hold.reason == jobrun.ReasonCancelled && r.End.After(e.begin)
		return r.End.After(e.end) || isInterrupted || (e.is(actReschedule) && r.Result == "SUCCESS")
	})
	reason := m.mayMissStore(trackingStore, e.begin, e.end)
	if extra != nil {
		reason = cmp.Or(reason, m.mayRunUnchecked(extra), m.mayLookNew(old, extra.Start), m.mayDieWithHost(extra.hold), m.mayEndTwice(old))
	}
	m.expectUnless(reason, e, extra == nil, "%s ran although the %s at %s has replaced it", extra, e.action, m.clock(e.begin))
}

// replacementResumes checks that a new publish has the checkpoint of the old one. After a lost run, that lacks the
// saves of the last second.
func (m model) replacementResumes(old, next *publish) {
	before := lastOf(old.runs, func(r *run) bool { return !r.LoadedAt.IsZero() && r.End.Before(next.cause.begin) })
	hasLoaded := len(next.runs) > 0 && !next.runs[0].LoadedAt.IsZero()
	isDone := old.reached(tracking.StateComplete) || m.duplicate(old)
	if before == nil || !hasLoaded || isDone || before.mayDropSaves() {
		return
	}
	want := before.Saved
	reason := cmp.Or(m.mayMissStore(trackingStore, before.End, next.cause.end), m.mayEndTwice(old), m.mayHaveCopy(old, before.End))
	if before.hold.outcome == "" {
		want -= len(filter(before.SavedAt, func(at time.Time) bool { return before.End.Sub(at) <= writeInterval+m.startLag }))
		reason = cmp.Or(reason, m.mayMissStore(stateStore, before.Start, next.cause.end))
	}
	got := next.runs[0].Loaded.Parts
	m.expectUnless(reason, next.cause, got >= want, "%s resumed at part %d after the %s, want %d", next, got, next.cause.action, want)
}

// takenJobHasLeft checks that a queue does not deliver a job that was emptied from it, or moved and not moved back.
func (m model) takenJobHasLeft(p *publish, e *event) {
	stayed := lastOf(p.holds, func(h *hold) bool {
		isBack := slices.ContainsFunc(p.takings, func(later *event) bool { return later.index > e.index && !later.begin.After(h.from) })
		return h.process == e.process && h.from.After(e.end) && !isBack
	})
	m.expectUnless(m.mayHaveCopy(p, e.begin), e, stayed == nil, "%s was still in %s after the %s at %s", p, e.process, e.action, m.clock(e.begin))
}

func (m model) removedRecordIsGone(e *event) {
	publishes := filter(m.publishes, func(p *publish) bool { return p.address == e.job.address })
	if slices.ContainsFunc(publishes, func(p *publish) bool { return !e.follows(p) || !m.recorded(p, e) }) {
		return
	}
	reason := firstExcuse(publishes, func(p *publish) excuse { return cmp.Or(m.mayBeUnrecorded(p, e.begin), m.mayLookNew(p, time.Now())) })
	record, exists := m.records[e.job.address]
	m.expectUnless(reason, e, !exists, "%s is %s after its removal at %s", e.job.id, record.State, m.clock(e.begin))
}
