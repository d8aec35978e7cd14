package combination

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

func (m model) recordsMatchRuns() {
	if !m.tracked() {
		return
	}
	byAddress := map[address][]*publish{}
	for _, p := range m.publishes {
		byAddress[p.address] = append(byAddress[p.address], p)
	}
	for _, publishes := range byAddress {
		m.recordMatchesRuns(publishes)
	}
}

// recordMatchesRuns takes the publishes that share a record.
func (m model) recordMatchesRuns(publishes []*publish) {
	latest := publishes[len(publishes)-1]
	record, exists := m.records[latest.address]
	if !exists {
		lost := cmp.Or(m.mayLoseOutcome(latest), m.mayBeDeleted(latest))
		isUnseen := latest.cause.is(actForeign) && len(latest.runs) == 0 && m.mayBeCancelled(latest)
		m.expectUnless(lost, latest, !latest.confirmed || isUnseen || m.mayBeRemoved(latest), "%s has no record", latest)
		return
	}
	shown := m.shownBy(record)
	if shown == nil || shown.address != latest.address {
		m.expect(latest, false, "%s has the record of another job: %s", latest, record.Payload)
		return
	}
	// The store learns of a foreign or unconfirmed publish only from a worker.
	isRecordedLate := func(p *publish) bool { return p.cause.is(actForeign) || p.cause.err != nil }
	if len(publishes) > 1 && !slices.ContainsFunc(publishes, isRecordedLate) {
		reason := firstExcuse(publishes, func(p *publish) excuse { return m.mayMissStore(trackingStore, p.cause.begin, p.cause.end) })
		m.expectUnless(reason, latest, shown == latest, "%s is the latest publish, but the record shows %s", latest, shown)
	}
	lost := excuseIf(record.Reason == jobrecord.ReasonLost, cmp.Or(m.mayLoseOutcome(shown), m.mayBeDeleted(shown)))
	m.expectUnless(lost, latest, m.mayEndAs(shown, record.State), "%s is recorded as %s (%s: %s)", shown, record.State, record.Reason, record.Error)
	if shown.reached(tracking.StateComplete) {
		// A record without its outcome looks unfinished, so an operator can cancel it before it is marked as lost.
		isCancelled := record.Reason == jobrun.ReasonCancelled && m.mayBeCancelled(shown)
		cancelled := excuseIf(isCancelled, m.mayLoseOutcome(shown))
		m.expectUnless(cmp.Or(lost, cancelled, m.mayEndTwice(shown)), latest, record.State == tracking.StateComplete, "%s succeeded, but is recorded as %s", shown, record.State)
	}
	m.attemptsMatchRuns(record, publishes)
}

func (m model) shownBy(record tracking.Job) *publish {
	job, err := core.Decode(fmt.Appendf(nil, `{"jobType":%q,"payload":%s,"meta":%s}`, record.Type, string(record.Payload), string(record.Meta)))
	if err != nil {
		return nil
	}
	return m.find(identityOf(job))
}

func (m model) mayEndAs(p *publish, state tracking.State) bool {
	switch {
	case !state.Finished():
		return false
	case p.reached(state):
		return true
	case state == tracking.StateDiscarded:
		return m.mayBeDiscarded(p)
	}
	return state == tracking.StateComplete && m.duplicate(p)
}

func (m model) attemptsMatchRuns(record tracking.Job, publishes []*publish) {
	// Simulated hosts share a worker name, so a record merges their simultaneous starts.
	starts, most := map[int64]bool{}, 0
	for _, p := range publishes {
		most += len(filter(p.holds, (*hold).hasLeftItsCall))
		for _, r := range p.runs {
			most++
			if !m.mayBeRemoved(p) && m.mayDieWithHost(r.hold) == "" {
				starts[r.Start.UnixMilli()] = true
			}
		}
	}
	for _, attempt := range record.Attempts {
		// A resident worker can be killed before it has read its job.
		if m.isReal && slices.Contains([]core.Outcome{"", jobrecord.OutcomeLost, core.OutcomeReleased, core.OutcomeDiscarded}, attempt.Outcome) {
			most++
		}
		// A run that the store cannot confirm in time is postponed before its handler starts.
		if slices.Contains(m.types, finishingType) && attempt.Outcome == core.OutcomeDeferred && isUnconfirmed(attempt.Error) {
			most++
		}
	}
	const kept = 25
	latest, n := publishes[len(publishes)-1], len(record.Attempts)
	m.expect(latest, n >= min(len(starts), kept) && n <= most, "%s has %d recorded attempts, want %d to %d: %+v", latest, n, len(starts), most, record.Attempts)
}

// hasLeftItsCall reports whether a job was cancelled between its middleware, which records the start, and the bulk call.
func (h *hold) hasLeftItsCall() bool {
	hasRun := slices.ContainsFunc(h.publish.runs, func(r *run) bool { return r.hold == h })
	return h.publish.jobType == "bulk" && !h.started.IsZero() && !hasRun && h.reason == jobrun.ReasonCancelled
}
