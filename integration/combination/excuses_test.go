package combination

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// excuse is the reason why a rule need not hold for one job at one time, or "". Each needs an injected fault
// that has hit that job. Those in this file follow from at-least-once delivery, or from a server that loses
// data. excuses_defects_test.go has the others.
type excuse string

func excuseIf(applies bool, reason excuse) excuse {
	if applies {
		return reason
	}
	return ""
}

// firstExcuse returns the first excuse that one of the items has.
func firstExcuse[T any](items []T, of func(T) excuse) excuse {
	for _, item := range items {
		reason := of(item)
		if reason != "" {
			return reason
		}
	}
	return ""
}

// Documented limits of the product.
const (
	admissionTTL   = 100 * time.Millisecond // for the stores to answer, and again for a slot
	outageWait     = 10 * time.Second       // of on_outage: run
	writeInterval  = time.Second            // of checkpoints
	reportInterval = 2 * time.Second        // of reports of failures
	// leaseMargin is what is left of a lease in the state store when its renewal is due.
	leaseMargin = state.LeaseTime * 2 / 3
)

// mayBeRedelivered covers a delivery whose outcome has not reached the broker, which then delivers the old
// message again.
func (m model) mayBeRedelivered(h *hold) excuse {
	until := h.until
	// A shutdown also reports the deliveries as released that it has failed to settle.
	isConfirmed := h.outcome != "" && h.outcome != core.OutcomeReleased
	if m.hasBlindAcks {
		until = until.Add(m.handlerLag)
	} else if isConfirmed {
		return ""
	}
	ending := m.endOf(h.host)
	hostEnds := ending != nil && !ending.begin.After(until)
	isAway := m.isFaulty(h.from, until, broker) || (!isConfirmed && m.isDown(h.from, until, broker))
	switch {
	case hostEnds && ending.is(actCrash):
		return "its host crashed before the acknowledgement"
	case isAway && hostEnds:
		return "its host stopped while the broker was away"
	case isAway && !m.keepsDeliveries:
		return "the broker takes messages back with their connection"
	case hostEnds && m.isDown(ending.begin, until, deadStore, trackingStore, stateStore):
		return "its host stopped before a store took the outcome"
	}
	return excuseIf(h.isStale && m.isRebalancing(h.from, until), "its partition moved before the acknowledgement")
}

// mayHaveCopy covers a job of which the broker may have two messages by the given time. A sender that gets no
// confirmation must send again. Some brokers also move a job by a publish and then an acknowledgement: for a
// retry, and when a delay ends.
func (m model) mayHaveCopy(p *publish, by time.Time) excuse {
	reason := m.mayBeSentTwice(p, by)
	if reason != "" {
		return reason
	}
	if m.isReal && m.isFaulty(p.cause.begin, p.cause.end, broker) { // real drivers and relays repeat a publish unobserved
		return "the broker was away during its publish"
	}
	isDelayed, since := p.delay > 0 || p.debounceKey != "" || !p.original(), p.cause.begin
	staysInPlace := m.isStrict && !isDelayed && p.partitionKey != ""
	if staysInPlace || !m.settlesInTwoSteps {
		return ""
	}
	for _, h := range p.holdsBy(by) {
		if isDelayed && m.losses(since, h.from) > 0 {
			return "a fault hit the relay of delayed jobs"
		}
		if m.mayBeRedelivered(h) != "" || m.isFaulty(h.from, h.until, broker) {
			return "a fault fell between a publish and an acknowledgement"
		}
		isDelayed = true
		since = h.until
	}
	return ""
}

func (m model) mayBeSentTwice(p *publish, by time.Time) excuse {
	sends := filter(p.sends, func(s send) bool { return !s.begin.After(by) })
	if len(sends) < 2 {
		return ""
	}
	if slices.ContainsFunc(sends, func(s send) bool { return !s.confirmed || s.err != nil }) {
		return "it was sent again for lack of a confirmation"
	}
	earlier := filter(m.versionsOf(p), func(other *publish) bool { return other.cause.index < p.cause.index })
	diedTwice := slices.ContainsFunc(earlier, func(other *publish) bool {
		isStoredAgain := func(r *run) bool { return r.state() == tracking.StateDead && m.isDown(r.End, r.hold.until, deadStore) }
		return slices.ContainsFunc(other.runs, isStoredAgain) || m.mayEndTwice(other) != ""
	})
	return excuseIf(diedTwice, "its dead letter was stored twice")
}

// mayRepeat covers the run that follows r, and starts at the given time.
func (m model) mayRepeat(r *run, at time.Time) excuse {
	return cmp.Or(m.mayBeRedelivered(r.hold), m.mayHaveCopy(r.publish, at))
}

// mayEndTwice covers a job that has a further outcome, such as the expiry of its repeat.
func (m model) mayEndTwice(p *publish) excuse {
	return firstExcuse(p.runs, func(r *run) excuse {
		if r.state() == "" {
			return ""
		}
		return m.mayRepeat(r, time.Now())
	})
}

// mayOutliveItsDelivery covers a handler that still runs when the broker gives its job away. Its host learns
// of that too late, or has died and left a resident worker behind.
func (m model) mayOutliveItsDelivery(r *run, at time.Time) excuse {
	if r.hold.outcome != "" && !m.hasBlindAcks {
		return ""
	}
	isDisconnected := !m.keepsDeliveries && m.isDown(r.Start, at, broker)
	isLost := isDisconnected || m.isRebalancing(r.Start, at) || !m.lastMoment(r.Host).After(at)
	return excuseIf(isLost && r.End.After(at.Add(-m.startLag)), "an earlier run had just lost its delivery")
}

// mayTakeReconnectsForCrashes covers a broker that cannot tell them apart, while no state store can either.
func (m model) mayTakeReconnectsForCrashes(h *hold) excuse {
	from := h.publish.cause.begin
	lacksStore := !m.hasWitness || m.isDown(h.from, h.from, stateStore) || m.mayBeForgotten(from, h.from) != ""
	return excuseIf(!m.keepsDeliveries && lacksStore && m.isFaulty(from, h.from, broker), "no store told reconnects from crashes")
}

// mayDieWithHost covers what a host still had to write to a store about a delivery. It writes that before the
// acknowledgement, unless the store is away.
func (m model) mayDieWithHost(h *hold) excuse {
	ending := m.endOf(h.host)
	switch {
	case ending == nil:
		return ""
	case ending.is(actCrash) && h.outcome == "" && !h.until.Before(ending.begin):
		return "its host crashed before it wrote the outcome"
	}
	// Outcomes are written in batches, so one store can delay the writes to the other.
	return excuseIf(m.staysDown(h.until, ending.begin, trackingStore, stateStore), "its host ended before a store took the outcome")
}

// mayLoseLateWrite covers what a host writes in the background, within an interval of a delivery's end.
func (m model) mayLoseLateWrite(h *hold, interval time.Duration) excuse {
	written := h.until.Add(interval + m.startLag)
	ending := m.endOf(h.host)
	switch {
	case ending == nil:
		return m.mayBeForgotten(h.until, written)
	case ending.is(actCrash) && ending.begin.Before(written):
		return "its host crashed before its next write"
	case m.isDown(h.until, written, stateStore) && m.isDown(ending.begin.Add(-interval), ending.end, stateStore):
		return "its host ended before the state store was back"
	}
	return m.mayBeForgotten(h.until, written)
}

// mayForgetSuccess covers the mark that a successful run leaves in the state store.
func (m model) mayForgetSuccess(r *run) excuse {
	return cmp.Or(m.mayDieWithHost(r.hold), m.mayLoseLease(r, m.usableAt(stateStore, r.hold.until)))
}

// mayBeForgotten covers a write to the state store between two times, which a failover has undone.
func (m model) mayBeForgotten(from, to time.Time) excuse {
	to = m.usableAt(stateStore, to)
	isUndone := m.has(func(e *event) bool { return e.is(actRollback) && e.overlaps(from, to) })
	return excuseIf(isUndone, "the state store lost the write")
}

// mayMissStore covers a write between two times for which the product does not wait through an outage.
func (m model) mayMissStore(store server, from, to time.Time) excuse {
	if m.isDown(from, to, store) {
		return "the store was away during the write"
	}
	if store != stateStore {
		return ""
	}
	return m.mayBeForgotten(from, to)
}

// mayMissPause covers a pause for all hosts that one of them could not read: by the given time, or at its start.
func (m model) mayMissPause(pause *event, by time.Time) excuse {
	starts := filter(m.events, func(e *event) bool { return e.is(actCrash, actRestart) && e.overlaps(pause.begin, pause.end) })
	atStart := firstExcuse(starts, func(e *event) excuse { return m.mayMissStore(stateStore, e.begin, e.end.Add(m.startLag)) })
	return cmp.Or(m.mayMissStore(stateStore, pause.begin, by), atStart)
}

// mayBeDeleted covers a job that the broker has lost, or that its own tools have deleted. No host sees it.
func (m model) mayBeDeleted(p *publish) excuse {
	return excuseIf(p.takenBy(time.Now(), actPurge, actDrop), "the broker lost the message")
}

// mayRunUnchecked covers a start without a check for cancellation, which on_outage: run asks for.
func (m model) mayRunUnchecked(r *run) excuse {
	isLongOutage := m.downtime(trackingStore, r.Start, r.Start) > outageWait
	return excuseIf(m.onOutage == tracking.OutageRun && isLongOutage, "on_outage: run")
}

// mayLoseOutcome covers a job whose end was acknowledged during an outage of the tracking store that has outlasted its
// host, which on_outage: run asks for. Its record must still end, but says "lost".
func (m model) mayLoseOutcome(p *publish) excuse {
	return firstExcuse(p.holds, func(h *hold) excuse {
		ending := m.endOf(h.host)
		if m.onOutage != tracking.OutageRun || ending == nil || !m.staysDown(h.until, ending.end, trackingStore) {
			return ""
		}
		// Before a crash, an acknowledgement waits for the store this long.
		const commitWait = 5 * time.Second
		hasGivenUp := ending.is(actRestart) || m.downtime(trackingStore, h.until, h.until) > commitWait
		return excuseIf(hasGivenUp, "on_outage: run, and an outage outlasted the host that knew its outcome")
	})
}

// mayLookNew covers another program's message that is delivered again. It has no identity, so it cannot be
// told from a new job with the same content.
func (m model) mayLookNew(p *publish, by time.Time) excuse {
	if !p.foreign {
		return ""
	}
	earlier := slices.DeleteFunc(p.holdsBy(by), func(h *hold) bool { return h.until.After(by) })
	return cmp.Or(firstExcuse(earlier, m.mayBeRedelivered), m.mayHaveCopy(p, by))
}

// mayBeUnrecorded covers a job that the tracking store need not know at the given time. Publishing does not
// wait through an outage of that store, and the client can flush only its own records.
func (m model) mayBeUnrecorded(p *publish, at time.Time) excuse {
	switch {
	case p.cause.is(actForeign): // only a worker can record it
		first := p.runs[0]
		isDelayed := m.staysDown(first.Start.Add(m.startLag), at.Add(-m.startLag), trackingStore)
		return cmp.Or(m.mayDieWithHost(first.hold), excuseIf(isDelayed, "the store was away since its start"))
	case p.cause.is(actOutbox):
		return m.mayMissStore(trackingStore, p.cause.begin, p.cause.end)
	}
	isOfEarlierClient := m.has(func(e *event) bool { return e.is(actRestartClient) && e.overlaps(p.cause.end, at) })
	if isOfEarlierClient && m.staysDown(p.cause.end, at.Add(-m.startLag), trackingStore) {
		return m.mayMissStore(trackingStore, p.cause.begin, p.cause.end)
	}
	return ""
}

// mayBeRewound covers the repeat of an ordered job after later ones. A log starts the next job before the
// broker has confirmed the result of the last, unless its order is strict.
func (m model) mayBeRewound(r *run) excuse {
	if m.isKeyed || m.isStrict {
		return ""
	}
	finished := filter(r.publish.runs, func(earlier *run) bool { return earlier != r && earlier.Result != "" && !earlier.End.After(r.Start) })
	return firstExcuse(finished, func(earlier *run) excuse { return m.mayBeRedelivered(earlier.hold) })
}

// mayKeepKey covers the unique key of a finished job at the given time. Its host frees it with the outcome.
func (m model) mayKeepKey(p *publish, at time.Time) excuse {
	last := m.lastRun(p)
	if last == nil || last.End.After(at) {
		return ""
	}
	isDelayed := m.isDown(last.End, last.hold.until, stateStore, trackingStore)
	return cmp.Or(m.mayBeRedelivered(last.hold), excuseIf(isDelayed, "a store was away at its end"))
}

// mayLeaveKey covers a unique key that is left to expire: an operator was told to repeat a cancellation,
// a host ended while it could not free the key, or two failovers each undid one of its two attempts.
func (m model) mayLeaveKey(owner *publish) excuse {
	return firstExcuse(m.versionsOf(owner), func(p *publish) excuse {
		if m.has(func(e *event) bool { return e.mayCancel(p) && e.err != nil }) {
			return "its cancellation failed"
		}
		return firstExcuse(p.holds, func(h *hold) excuse {
			// The host tries again when it renews its leases.
			retried := m.usableAt(stateStore, h.until).Add(state.LeaseTime - leaseMargin)
			endsFirst := m.endOf(h.host) != nil && m.lastMoment(h.host).Before(m.usableAt(stateStore, retried))
			if endsFirst && m.isDown(h.until, h.until, stateStore) {
				return "its host ended before the state store was back"
			}
			failovers := filter(m.events, func(e *event) bool { return e.is(actRollback) && e.overlaps(h.until, retried) })
			return excuseIf(len(failovers) > 1, "the state store lost two writes")
		})
	})
}

// mayLeaveEarlierKey is mayLeaveKey for the previous owner, to which a failover has given the key of p back.
func (m model) mayLeaveEarlierKey(p *publish) excuse {
	earlier := m.ownerOf(p.uniqueScope(), p.cause.index)
	if earlier == nil || m.mayBeForgotten(p.cause.begin, p.cause.end) == "" {
		return ""
	}
	return m.mayLeaveKey(earlier)
}

// mayForgetRelease covers a unique key that a failover has brought back before the given step.
func (m model) mayForgetRelease(key string, before int) excuse {
	isRestored := m.has(func(e *event) bool { return e.is(actRollback) && e.index < before && m.ownerOf(key, e.index) != nil })
	return excuseIf(isRestored, "the state store brought the key back")
}

// mayRestoreLease covers an idempotency key whose job ended while the store lost its writes. The lease under which the
// job had waited with its checkpoint is then back, and lasts until a duplicate finds the job gone.
func (m model) mayRestoreLease(key string) excuse {
	isLeased := strings.HasPrefix(m.keys[key], "L")
	return firstExcuse(slices.Concat(m.publishes, m.stepPublishes), func(p *publish) excuse {
		return firstExcuse(p.holds, func(h *hold) excuse {
			if !isLeased || !p.Saves || h.idempotencyScope() != key {
				return ""
			}
			return m.mayBeForgotten(h.until, h.until)
		})
	})
}

// mayLeaveCheckpoint covers a checkpoint that is left to expire. A host deletes it after the broker has confirmed
// the end of the job, if the message or the store has told it of the checkpoint.
func (m model) mayLeaveCheckpoint(p *publish) excuse {
	if p.takenBy(time.Now(), actMove, actEmpty, actPurge, actDrop) {
		return "it left its queue without a host"
	}
	return firstExcuse(p.holds, func(h *hold) excuse {
		if slices.Contains([]core.Outcome{core.OutcomeSuccess, core.OutcomeDead, core.OutcomeDiscarded}, h.outcome) {
			return m.mayLoseLateWrite(h, writeInterval)
		}
		isTakenOver := slices.ContainsFunc(p.runs, func(r *run) bool { return r.Start.After(h.until) && !m.isDown(h.until, r.End, stateStore) })
		return excuseIf(!isTakenOver, m.mayBeRedelivered(h))
	})
}

// mayForgetStep covers a step during whose run, or outcome, the state store has lost writes.
func (m model) mayForgetStep(p *publish) excuse {
	return firstExcuse(p.holds, func(h *hold) excuse { return m.mayBeForgotten(h.from, h.until) })
}

// mayForgetStepSuccess covers a success that the state store lacks. A step is not acknowledged without it.
func (m model) mayForgetStepSuccess(r *run) excuse {
	return cmp.Or(m.mayBeRedelivered(r.hold), m.mayBeForgotten(r.hold.from, r.hold.until))
}

// mayLoseLease covers the leases of a run at the given time, if the store has lost writes since the job's delivery.
func (m model) mayLoseLease(r *run, at time.Time) excuse {
	return m.mayBeForgotten(r.hold.from, at)
}
