package combination

import (
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/tracking"
)

// This file tells what the client's operations and the features may do to a job without any fault. They
// decide what a rule expects, and are no excuses.

// follows reports whether e is a later operation on the record of p.
func (e *event) follows(p *publish) bool {
	return e.job != nil && e.job.address == p.address && e.index > p.cause.index
}

// refused reports whether e had no effect. After any other error, the effect is unknown.
func (e *event) refused() bool {
	missesDeadline := e.is(actReschedule) && errors.Is(e.err, tracking.ErrInvalid)
	return missesDeadline || errors.Is(e.err, tracking.ErrWrongState) || errors.Is(e.err, tracking.ErrNotFound)
}

func (e *event) mayCancel(p *publish) bool {
	if e.is(actEmpty) { // it also cancels the jobs that wait in a host, or only by their record
		isHeld := func(h *hold) bool { return h.process == e.process && e.overlaps(h.from, h.until) }
		isGone := slices.ContainsFunc(p.takings, func(taking *event) bool { return !taking.is(actMove) && taking.index <= e.index })
		return isGone || slices.ContainsFunc(p.holds, isHeld)
	}
	return e.is(actCancel, actRemove, actErase) && e.follows(p) && !e.refused()
}

// takenBy reports whether one of the actions has taken a message of p from its queue by the given time.
func (p *publish) takenBy(by time.Time, actions ...action) bool {
	return slices.ContainsFunc(p.takings, func(e *event) bool { return e.is(actions...) && !e.begin.After(by) })
}

// mayBeCancelled includes a publish that a retry or a reschedule has replaced.
func (m model) mayBeCancelled(p *publish) bool {
	return m.mayBeCancelledBefore(p, len(m.events)) || slices.ContainsFunc(m.publishes, func(next *publish) bool {
		return next.Serial == p.Serial && next.confirmed && next.cause.is(actRetry, actReschedule) && next.cause.follows(p)
	})
}

func (m model) mayBeCancelledBefore(p *publish, index int) bool {
	return m.has(func(e *event) bool { return e.index < index && e.mayCancel(p) })
}

func (m model) mayBeRemoved(p *publish) bool {
	return m.has(func(e *event) bool { return e.is(actRemove, actErase) && e.mayCancel(p) })
}

// mayBeDiscarded reports whether a job has a reason to end without a result.
func (m model) mayBeDiscarded(p *publish) bool {
	return m.mayBeCancelled(p) || m.mayBeSuperseded(p) || p.deadline > 0 || m.duplicate(p)
}

// revived reports whether the job of p was retried or replayed afterwards.
func (m model) revived(p *publish) bool {
	return slices.ContainsFunc(m.publishes, func(next *publish) bool {
		return next.Serial == p.Serial && next.confirmed && next.cause.index > p.cause.index
	})
}

// versionsOf returns the publishes of one job: the first, and its retries and replays.
func (m model) versionsOf(p *publish) []*publish {
	return filter(slices.Concat(m.publishes, m.stepPublishes), func(other *publish) bool { return other.jobSpec == p.jobSpec })
}

// recorded reports whether the tracking store should know p when e begins.
func (m model) recorded(p *publish, e *event) bool {
	if p.cause.is(actForeign) { // only a worker can record it
		return len(p.runs) > 0 && e.begin.Sub(p.runs[0].Start) > m.writeLag(p.runs[0].Start)
	}
	return p.confirmed && p.cause.err == nil
}

// cancellation returns the first operation that should have cancelled p, or nil.
func (m model) cancellation(p *publish) *event {
	for _, e := range m.events {
		finished := func(r *run) bool { return r.state() != "" && !r.End.After(e.end) }
		if e.follows(p) && e.mayCancel(p) && e.err == nil && m.recorded(p, e) && !slices.ContainsFunc(p.runs, finished) {
			return e
		}
	}
	return nil
}

// duplicate reports whether idempotency may discard p.
func (m model) duplicate(p *publish) bool {
	return slices.ContainsFunc(p.holds, func(h *hold) bool { return m.succeeded(h.idempotencyScope(), h.until) })
}

// succeeded reports whether a job with an idempotency key has succeeded by the given time.
func (m model) succeeded(key string, by time.Time) bool {
	wasOn := m.idempotency || m.atStart().idempotency
	return slices.ContainsFunc(m.runs, func(r *run) bool {
		counts := wasOn || r.publish.idempotencyKey != ""
		return counts && r.Result == "SUCCESS" && !r.End.After(by) && r.hold.idempotencyScope() == key
	})
}

// admittedAt returns the earliest time at which the stores may have allowed a run. The job of a bulk handler
// keeps its leases and tokens while its batch waits for a slot, to fill, and for the tracking store.
func (m model) admittedAt(r *run) time.Time {
	if r.Call != 0 {
		return r.hold.from
	}
	return r.Start.Add(-m.startLag)
}
