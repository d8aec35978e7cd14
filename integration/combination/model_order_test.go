package combination

import (
	"cmp"

	"github.com/goconsumer/consumer/core"
)

// sharesOrder reports whether two runs have the same ordering key.
func (m model) sharesOrder(a, b *run) bool {
	if m.ordering == core.OrderingNone || a.hold.process != b.hold.process {
		return false
	}
	hasSameKey := a.publish.partitionKey != "" && a.publish.partitionKey == b.publish.partitionKey
	return hasSameKey || m.ordering == core.OrderingQueue
}

// hasPlace reports whether the publish of a job has fixed its place. Any other job takes one when it is due.
func (m model) hasPlace(r *run) bool {
	p := r.publish
	isImmediate := p.original() && p.confirmed && p.delay == 0 && p.debounceKey == ""
	return m.ordering != core.OrderingNone && isImmediate && !p.takenBy(r.Start, actMove, actEmpty)
}

// orderHolds checks the first attempts. One that is interrupted is still the next of its key.
func (m model) orderHolds() {
	for i, r := range m.runs {
		if r.turn() == 1 {
			m.isNotOvertaken(r, m.runs[:i])
		}
	}
}

func (m model) laterJobsWaitForRetries() {
	for i, r := range m.runs {
		if m.isStrict && r.turn() > 1 {
			m.isNotOvertaken(r, m.runs[:i])
		}
	}
}

func (m model) isNotOvertaken(r *run, earlier []*run) {
	if !m.hasPlace(r) {
		return
	}
	p, reason := r.publish, m.mayLosePlace(r)
	previous := lastOf(earlier, func(other *run) bool { return other.publish == p })
	if previous != nil {
		if previous.Call != 0 && !m.isKeyed { // later jobs may have shared its call
			return
		}
		reason = cmp.Or(reason, m.mayHaveCopy(p, r.Start), m.mayBeRewound(r))
	}
	later := lastOf(earlier, func(other *run) bool {
		// Only a keyed queue files a delayed job behind the others of its key.
		mustWait := m.isKeyed || m.hasPlace(other)
		return mustWait && m.sharesOrder(r, other) && other.publish.Serial > p.Serial
	})
	m.expectUnless(reason, p, later == nil, "%s at %s was overtaken by %s", p, m.clock(r.Start), later)
}

// keysRunOneJob holds for all runs in a keyed queue. Other brokers deliver retries and delayed jobs apart.
func (m model) keysRunOneJob() {
	ordered := filter(m.runs, func(r *run) bool {
		staysInPlace := r.turn() == 1 || m.isStrict
		return m.isKeyed || (staysInPlace && m.hasPlace(r))
	})
	for i, r := range ordered {
		for _, other := range rivalsOf(r, ordered[:i], m.sharesOrder) {
			reason := cmp.Or(m.mayOutliveItsDelivery(other, r.Start), m.mayLosePlace(r), m.mayLosePlace(other))
			m.expectUnless(reason, r.publish, !other.End.After(r.Start) || r.sharesCall(other),
				"%s started at %s while %s ran", r.publish, m.clock(r.Start), other.publish)
		}
	}
}

// rivalsOf returns the earlier runs that must have ended before r: the last one that shares a key with it, and
// any other that still runs.
func rivalsOf(r *run, earlier []*run, shareKey func(a, b *run) bool) []*run {
	same := filter(earlier, func(other *run) bool { return shareKey(r, other) })
	return filter(same, func(other *run) bool { return other == same[len(same)-1] || other.End.After(r.Start) })
}
