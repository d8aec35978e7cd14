package combination

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// Documented limits of the product.
const (
	admissionTTL = 100 * time.Millisecond // for the stores to answer, and again for a slot
	commitWait   = 5 * time.Second        // acknowledgements wait this long for a store
	outageWait   = 10 * time.Second       // of on_outage: run
)

// recoveryTime bounds how long a host takes to notice that a server is back.
const recoveryTime = time.Second

// downtime is the longest time for which a server was unusable, among the periods that overlap
// [from, to]. Faults in quick succession count as one period.
func (m model) downtime(s server, from, to time.Time) (longest time.Duration) {
	var begin, end time.Time
	for _, e := range m.events {
		if !e.is(actOutage, actStall, actLoseReply) || e.server != s {
			continue
		}
		if e.begin.After(end) {
			begin = e.begin
		}
		if recovered := e.end.Add(recoveryTime + m.handlerLag); recovered.After(end) {
			end = recovered
		}
		if !begin.After(to) && !end.Before(from) {
			longest = max(longest, end.Sub(begin))
		}
	}
	return longest
}

// redelivers reports whether a job may run twice, because an acknowledgement or a confirmation
// may be lost.
func (m model) redelivers() bool {
	return m.has(func(e *event) bool {
		return e.is(actCrash, actRestart) || e.is(actOutage, actStall, actLoseReply) && (e.server == broker || e.server == deadStore)
	})
}

// diesWithHost reports whether a host may have ended before it could write the outcome of a run.
func (m model) diesWithHost(r *run) bool {
	return m.has(func(e *event) bool {
		if !e.is(actCrash, actRestart) || e.hostID != r.Host {
			return false
		}
		from, to := r.End.Add(-m.startLag), r.End.Add(m.startLag)
		// Outcomes are written in batches, so one store can delay the writes to the other.
		return r.End.IsZero() || e.is(actCrash) && e.begin.Before(to) || m.downtime(trackingStore, from, to)+m.downtime(stateStore, from, to) > 0
	})
}

// mayLoseKey also covers a lease that expires because it cannot be renewed.
func (m model) mayLoseKey(r *run) bool {
	return m.diesWithHost(r) || m.downtime(stateStore, r.Start, r.End.Add(commitWait)) > state.LeaseTime*2/3
}

// mayLoseRecords reports whether a host ended while it buffered the records of acknowledged jobs.
// The alternative is an unbounded wait for the store.
func (m model) mayLoseRecords() bool {
	return m.has(func(e *event) bool {
		return e.is(actCrash) && m.downtime(trackingStore, e.begin, e.begin) > commitWait ||
			e.is(actRestart) && m.downtime(trackingStore, e.begin, e.begin.Add(commitWait)) > 0
	})
}

// mayLoseReplay reports whether the broker's own tools may have deleted a replayed job. No worker
// sees it then, so its step stays failed and its record unfinished.
func (m model) mayLoseReplay() bool {
	return m.has(func(replay *event) bool {
		return replay.is(actReplay) && m.has(func(e *event) bool { return e.is(actPurge) && e.index > replay.index })
	})
}

// mayLoseStepEverywhere reports whether the store may have forgotten a step whose job the broker has lost too.
// Nobody can finish its record then.
func (m model) mayLoseStepEverywhere() bool {
	return m.has(func(e *event) bool { return e.is(actRollback) }) && m.has(func(e *event) bool { return e.is(actPurge, actDrop) })
}

// mayLoseListing reports whether a unique key was taken during a fault of the store, which was then rolled back.
// Its publisher lists the key late, and the rollback can undo that alone. The key then stays until it expires.
func (m model) mayLoseListing(key string) bool {
	return m.has(func(e *event) bool {
		if e.job == nil || state.Key("unique", e.job.process, e.job.untilFinishedKey) != key {
			return false
		}
		isRolledBack := m.has(func(later *event) bool {
			return later.is(actRollback) && later.begin.Add(later.duration).After(e.begin)
		})
		return isRolledBack && m.downtime(stateStore, e.begin, e.end) > 0
	})
}

// runsUnchecked reports whether on_outage: run lets a job start without a check for cancellation.
func (m model) runsUnchecked(r *run) bool {
	return m.onOutage == tracking.OutageRun && m.downtime(trackingStore, r.Start, r.Start) > outageWait
}

// mayRunAlone reports whether a job may be a suspected poison job, because two consumers may have
// lost it. A broker that cannot rewrite a message counts its crash by appending a copy, so it
// loses its place. It is admitted before it waits for the other handlers to return; the reverse
// would keep the whole host idle while it waits for admission.
func (m model) mayRunAlone(r *run) bool {
	losses := 0
	for _, e := range m.events {
		if (e.is(actCrash) || e.is(actOutage) && e.server == broker) && e.index > r.publish.cause.index && !e.begin.After(r.Start) {
			losses++
		}
	}
	return losses >= 2
}

// bulkLag bounds how long the jobs that started by r may have kept their rate-limit tokens in a batch. A
// batch waits for a slot, to fill, and for the tracking store.
func (m model) bulkLag(r *run) time.Duration {
	if m.bulkWait == 0 {
		return 0
	}
	longest := longestWork
	for _, other := range m.runs {
		longest = max(longest, other.publish.Work)
	}
	return m.bulkWait + longest + m.downtime(trackingStore, m.events[0].begin, r.Start)
}

// happened reports whether one of the actions had begun by the given time.
func (m model) happened(by time.Time, actions ...action) bool {
	return m.has(func(e *event) bool { return e.is(actions...) && !e.begin.After(by) })
}

// follows reports whether e is a later operation on the record of p.
func (e *event) follows(p *publish) bool {
	return e.job != nil && e.job.address == p.address && e.index > p.cause.index
}

// refused reports whether e had no effect. After any other error, the effect is unknown.
func (e *event) refused() bool {
	return errors.Is(e.err, tracking.ErrWrongState) || errors.Is(e.err, tracking.ErrNotFound)
}

func (e *event) mayCancel(p *publish) bool {
	return e.is(actCancel, actRemove) && e.follows(p) && !e.refused()
}

// mayHaveSeveralRows reports whether a retry may share the identity of p, as that of an inserted job does.
func (m model) mayHaveSeveralRows(p *publish) bool {
	return strings.Contains(p.identity, "/outbox/") && m.has(func(e *event) bool { return e.is(actRetry) && e.follows(p) })
}

// mayBeCancelled includes a publish that a retry has replaced.
func (m model) mayBeCancelled(p *publish) bool {
	return m.has(func(e *event) bool { return e.mayCancel(p) }) || slices.ContainsFunc(m.publishes, func(next *publish) bool {
		return next.Serial == p.Serial && next.confirmed && next.cause.is(actRetry) && next.cause.follows(p)
	})
}

func (m model) mayBeRemoved(p *publish) bool {
	return m.has(func(e *event) bool { return e.is(actRemove) && e.mayCancel(p) })
}

// revived reports whether the job of p was retried or replayed afterwards.
func (m model) revived(p *publish) bool {
	return slices.ContainsFunc(m.publishes, func(next *publish) bool {
		return next.Serial == p.Serial && next.confirmed && next.cause.index > p.cause.index
	})
}

// recorded reports whether the tracking store must know p when e begins.
func (m model) recorded(p *publish, e *event) bool {
	if p.cause.is(actForeign) { // only a worker can record it
		return len(p.runs) > 0 && e.begin.Sub(p.runs[0].Start) > m.startLag && !m.redelivers() &&
			m.downtime(trackingStore, p.runs[0].Start, e.begin) == 0
	}
	// Publishing does not wait through a tracking outage, and the client can flush only its own records.
	return p.confirmed && p.cause.err == nil && (!p.cause.is(actOutbox) || m.downtime(trackingStore, p.cause.begin, p.cause.end) == 0)
}

// recordedInOrder reports whether the store learnt of each publish before the next one was made.
func (m model) recordedInOrder(publishes []*publish) bool {
	return !slices.ContainsFunc(publishes, func(p *publish) bool {
		return p.cause.is(actForeign) || p.cause.err != nil || m.downtime(trackingStore, p.cause.begin, p.cause.end) > 0
	})
}

// cancellation returns the first operation that certainly cancelled p, or nil.
func (m model) cancellation(p *publish) *event {
	if p.foreign && m.redelivers() { // a second copy cannot be told from a new job with the same content
		return nil
	}
	for _, e := range m.events {
		finished := func(r *run) bool { return r.state() != "" && !r.End.After(e.end) }
		if e.mayCancel(p) && e.err == nil && m.recorded(p, e) && !slices.ContainsFunc(p.runs, finished) {
			return e
		}
	}
	return nil
}

// duplicate reports whether idempotency may discard p.
func (m model) duplicate(p *publish) bool { return m.succeeded(p.idempotencyScope()) }

func (m model) succeeded(key string) bool {
	return m.idempotency && slices.ContainsFunc(m.runs, func(r *run) bool { return r.Result == "SUCCESS" && r.publish.idempotencyScope() == key })
}
