package combination

import (
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
)

func (m model) recordsMatchRuns() {
	if !m.tracked() || m.mayLoseRecords() {
		return
	}
	byAddress := map[address][]*publish{}
	for _, p := range m.publishes {
		byAddress[p.address] = append(byAddress[p.address], p)
	}
	for at, publishes := range byAddress {
		latest := publishes[len(publishes)-1]
		record, exists := m.records[at]
		if !exists {
			if latest.confirmed && !m.mayBeRemoved(latest) {
				m.errorf("%s has no record", latest)
			}
			continue
		}
		shown := m.shownBy(record)
		if shown == nil || shown.address != at {
			m.errorf("%s has the record of another job: %s", latest, record.Payload)
			continue
		}
		if shown != latest && m.recordedInOrder(publishes) {
			m.errorf("%s is the latest publish, but the record shows %s", latest, shown)
		}
		if !m.mayEndAs(shown, record.State) {
			m.errorf("%s is recorded as %s (%s: %s)", shown, record.State, record.Reason, record.Error)
		}
		m.attemptsMatchRuns(record, publishes)
	}
}

func (m model) shownBy(record tracking.Job) *publish {
	job, err := core.Decode(fmt.Appendf(nil, `{"jobType":%q,"payload":%s,"meta":%s}`, record.Type, record.Payload, record.Meta))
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
	case p.reached(tracking.StateComplete) && !m.redelivers():
		return false
	case state == tracking.StateDiscarded:
		return m.mayBeCancelled(p) || p.deadline > 0 || m.duplicate(p) || m.mayBeSuperseded(p)
	}
	return state == tracking.StateComplete && m.duplicate(p)
}

func (m model) attemptsMatchRuns(record tracking.Job, publishes []*publish) {
	// Simulated hosts share a worker name, so a record merges their simultaneous starts.
	starts, most := map[int64]bool{}, 0
	for _, p := range publishes {
		for _, r := range p.runs {
			most++
			if !m.mayBeRemoved(p) && !m.diesWithHost(r) {
				starts[r.Start.UnixMilli()] = true
			}
		}
	}
	for _, attempt := range record.Attempts {
		// A resident worker can be killed before it has read its job.
		if m.handlerLag > 0 && slices.Contains([]core.Outcome{"", tracking.OutcomeLost, core.OutcomeReleased, core.OutcomeDiscarded}, attempt.Outcome) {
			most++
		}
		// A run that the store cannot confirm in time is postponed before its handler starts.
		if slices.Contains(m.types, finishingType) && attempt.Outcome == core.OutcomeDeferred && isUnconfirmed(attempt.Error) {
			most++
		}
	}
	const kept = 25
	if n := len(record.Attempts); n < min(len(starts), kept) || n > most {
		m.errorf("%s has %d recorded attempts, want %d to %d", publishes[0], n, len(starts), most)
	}
}
