package combination

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/tracking"
)

func (m model) jobsFinish() {
	for _, p := range m.publishes {
		hasDied := slices.ContainsFunc(p.runs, func(r *run) bool { return r.state() == tracking.StateDead && !r.isSpared() })
		hasResult := p.reached(tracking.StateComplete) || p.reached(tracking.StateDiscarded)
		mayBeStored := slices.ContainsFunc(p.sends, func(s send) bool { return !s.notStored })
		switch {
		case p.original() && len(p.sends) > 0 && !mayBeStored:
			m.expect(p, len(p.runs) == 0, "%s ran, although its publisher was told that it was not stored", p)
		case m.dead[p.identity]:
			m.expect(p, hasDied, "%s has a dead letter but did not fail", p)
		case hasDied:
			reason := m.mayBeDeleted(p)
			if m.mayBeDiscarded(p) {
				reason = cmp.Or(reason, m.mayEndTwice(p))
			}
			m.expectUnless(reason, p, m.revived(p) || m.mayBeCancelled(p), "%s failed but has no dead letter", p)
		case p.confirmed:
			m.expectUnless(m.mayBeDeleted(p), p, hasResult || m.mayBeDiscarded(p), "%s never finished", p)
		}
	}
}

func (m model) cancelledJobsNeverStart() {
	for _, p := range m.publishes {
		e := m.cancellation(p)
		if e == nil {
			continue
		}
		late := filter(p.runs, func(r *run) bool { return r.Start.Sub(e.end) > m.startLag })
		reason := cmp.Or(m.mayBeUnrecorded(p, e.begin), m.mayLookNew(p, time.Now()))
		if len(late) == 0 {
			m.expectUnless(reason, p, true, "")
		}
		for _, r := range late {
			m.expectUnless(cmp.Or(reason, m.mayRunUnchecked(r)), p, false,
				"%s started at %s, after the %s at %s", p, m.clock(r.Start), e.action, m.clock(e.end))
		}
	}
}

func (m model) delaysAndDeadlinesHold() {
	for _, r := range m.runs {
		p := r.publish
		if !r.Deadline.IsZero() {
			late := r.Start.Sub(r.Deadline)
			m.expect(p, late <= m.handlerLag, "%s started %s after its deadline", p, late)
		}
		// The simulated broker takes a batch back as ready if the operator's command fails.
		isTakenBack := !m.isReal && slices.ContainsFunc(p.takings, func(e *event) bool { return e.err != nil })
		if p.askedDelay() > 0 && !isTakenBack {
			early := p.askedDelay() - r.Start.Sub(p.cause.begin)
			m.expect(p, early <= time.Millisecond, "%s started %s early", p, early)
		}
	}
}

// askedDelay is 0 for a retry, a replay and a step.
func (p *publish) askedDelay() time.Duration {
	switch {
	case p.original():
		return p.delay
	case p.cause.is(actReschedule):
		return p.cause.duration
	}
	return 0
}

// attemptsAreCounted checks that only a failed run uses an attempt.
func (m model) attemptsAreCounted() {
	for _, p := range m.publishes {
		next := 1
		for i, r := range p.runs {
			if i == 0 && p.cause.is(actRetry, actReschedule) { // a waiting job keeps its count
				next = r.Attempt
			}
			m.expect(p, r.Attempt <= min(next, maxAttempts), "%s ran attempt %d, want at most %d", p, r.Attempt, next)
			if r.Result == "RETRY" && !r.isSpared() {
				next = max(next, r.Attempt+1)
			}
		}
	}
}

// attemptsRunOnce checks that the job goes on from each result.
func (m model) attemptsRunOnce() {
	for _, p := range m.publishes {
		for i, r := range p.runs {
			if r.Result == "" || r.isSpared() {
				continue
			}
			repeats := func(later *run) bool { return r.state() != "" || later.turn() <= r.turn() }
			lastStart := p.runs[len(p.runs)-1].Start
			m.expectUnless(m.mayRepeat(r, lastStart), p, !slices.ContainsFunc(p.runs[i+1:], repeats),
				"%s ran again after the result of attempt %d at %s", p, r.Attempt, m.clock(r.End))
		}
	}
}

// suspectsHaveSeenTwoCrashes counts every crash since the publish, because a driver also holds messages that its
// engine has not fetched yet.
func (m model) suspectsHaveSeenTwoCrashes() {
	for _, p := range slices.Concat(m.publishes, m.stepPublishes) {
		for _, h := range p.holds {
			crashes := len(filter(m.events, func(e *event) bool {
				return m.leavesJobsBehind(e) && e.overlaps(p.cause.begin.Add(-m.handlerLag), h.from)
			}))
			if crashes < 2 {
				m.expectUnless(m.mayTakeReconnectsForCrashes(h), p, !h.isSuspect, "%s is a suspect at %s, after %d crashes", p, m.clock(h.from), crashes)
			}
		}
	}
}

// outagesCostNoJob checks that a broker with leases blames no live host. The rule repeat checks that the results are kept.
func (m model) outagesCostNoJob() {
	if !m.keepsDeliveries {
		return
	}
	for _, at := range m.recoveries {
		hasCause := m.has(func(e *event) bool { return m.leavesJobsBehind(e) && !e.begin.After(at) })
		m.expect(at, hasCause, "crashes were counted at %s, although no host had died", m.clock(at))
	}
	for _, r := range m.runs {
		h := r.hold
		isOrdered := m.isKeyed && r.publish.partitionKey != "" && m.ordering != core.OrderingNone
		wasOrdered := m.atStart().isStrict && r.publish.partitionKey != ""
		mayStop := isOrdered || wasOrdered || m.stopsOnOutage
		// The driver cannot tell what became of a requeue whose reply was lost, once the job is claimed again.
		mayBeRequeued := r.Result != "" && r.state() == ""
		if !mayStop && !mayBeRequeued && m.isDown(h.from, h.until, broker) {
			m.expectUnless(m.mayBeRedelivered(h), r.publish, !h.isStale, "%s was taken from its host at %s", r.publish, m.clock(h.until))
		}
	}
}

func (m model) pausedHostsStartNothing() {
	pauses := filter(m.events, func(e *event) bool { return e.is(actPause) })
	for _, e := range pauses {
		from, to, reason := e.begin.Add(m.startLag), e.end, excuse("")
		if m.fleet { // hosts read the pause from the store
			from = from.Add(writeInterval)
			reason = m.mayMissPause(e, from)
		}
		for _, other := range pauses { // the first resume ends both
			if !other.end.Add(other.resumeTime).Before(e.begin) && other.end.Before(to) {
				to = other.end
			}
		}
		if !from.Before(to) {
			continue
		}
		started := lastOf(m.runs, func(r *run) bool {
			isPaused := m.fleet || r.Host == e.hostID
			return isPaused && r.hold.process == m.processes[0] && r.Start.After(from) && r.Start.Before(to)
		})
		m.expectUnless(reason, e, started == nil, "%s started during the pause from %s", started, m.clock(e.begin))
	}
}

func (m model) operationsSucceed() {
	for _, e := range m.events {
		if e.isFault() {
			continue
		}
		m.findsItsJob(e)
		if e.is(actWait) && errors.Is(e.err, context.Canceled) {
			m.expect(e, false, "%s/%s still has a waiter", e.job.process, e.job.id)
			continue
		}
		isAnswer := e.err == nil || e.refused() || errors.Is(e.err, duplicate.ErrDuplicate) || errors.Is(e.err, tracking.ErrFailed)
		reason := excuseIf(m.isDown(e.begin, e.end, m.serversOf(e)...), "a server was away during the operation")
		m.expectUnless(reason, e, isAnswer, "%s at %s failed without a fault: %v", e.action, m.clock(e.begin), e.err)
	}
}

// serversOf returns the servers without which an operation may fail.
func (m model) serversOf(e *event) []server {
	switch {
	case e.is(actOutbox):
		return nil
	case e.is(actErase):
		return []server{broker, trackingStore, stateStore, deadStore}
	case e.is(actLimit):
		return []server{stateStore}
	case e.is(actWait):
		return []server{trackingStore}
	case e.is(actForeign), e.is(actPublish) && e.job.uniqueKey == "" && e.job.keySpec == keySpec{}:
		return []server{broker}
	}
	return []server{broker, trackingStore, stateStore}
}

func (m model) findsItsJob(e *event) {
	if !e.is(actCancel, actRetry, actRemove, actErase, actReschedule, actWait) {
		return
	}
	for _, p := range m.publishes {
		if e.follows(p) && m.recorded(p, e) && !m.mayBeRemoved(p) {
			m.expectUnless(m.mayBeUnrecorded(p, e.begin), e, !errors.Is(e.err, tracking.ErrNotFound), "%s was not found at %s", p, m.clock(e.begin))
		}
	}
}

// isSpared reports whether an open breaker has given a failed run its attempt back.
func (r *run) isSpared() bool { return r.Result == "RETRY" && r.hold.reason == jobrun.ReasonSpared }
