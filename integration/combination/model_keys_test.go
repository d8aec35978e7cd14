package combination

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

func (h *hold) idempotencyScope() string {
	return typedKey("idempotency", h.process, h.publish.jobType, cmp.Or(h.publish.idempotencyKey, h.publish.id))
}

func typedKey(feature, process, jobType, key string) string {
	return state.Key(feature, process, jobType+"\xff"+key)
}

// keysSucceedOnce checks what follows each run under its idempotency key.
func (m model) keysSucceedOnce() {
	for i, r := range m.runs {
		if !m.idempotency && r.publish.idempotencyKey == "" {
			continue
		}
		key := r.hold.idempotencyScope()
		later := filter(m.runs[i+1:], func(other *run) bool { return other.hold.idempotencyScope() == key })
		beside := lastOf(later, func(other *run) bool { return r.End.After(other.Start) })
		m.expectUnless(m.mayLoseLease(r, r.End), r.publish, beside == nil, "%s started while %s ran with its key", beside, r.publish)
		if r.Result == "SUCCESS" {
			m.expectUnless(m.mayForgetSuccess(r), r.publish, len(later) == 0, "%s started after %s had succeeded with that key", later, r.publish)
		}
	}
}

// uniqueScope is "" for a job without a unique key of either kind.
func (j *jobSpec) uniqueScope() string {
	key := cmp.Or(j.uniqueKey, j.untilFinishedKey)
	if key == "" {
		return ""
	}
	return typedKey("unique", j.process, j.jobType, key)
}

// ownerOf returns the latest publish that took a unique key before the given step, or nil.
func (m model) ownerOf(key string, before int) *publish {
	return lastOf(m.publishes, func(p *publish) bool {
		return p.confirmed && p.original() && p.cause.index < before && p.uniqueScope() == key
	})
}

// mayOwnKey is false once a publish was cancelled, if it had no other way to finish.
func (m model) mayOwnKey(p *publish, before int) bool {
	if p == nil {
		return false
	}
	e := m.cancellation(p)
	return e == nil || e.index > before || p.deadline > 0 || m.duplicate(p) || m.revived(p)
}

// mayHaveGivenUpKey reports whether an operator has cancelled a job before e.
func (m model) mayHaveGivenUpKey(owner *publish, e *event) bool {
	return slices.ContainsFunc(m.versionsOf(owner), func(p *publish) bool { return m.mayBeCancelledBefore(p, e.index) })
}

func (m model) uniqueKeysHaveOneOwner() {
	for _, e := range m.events {
		if !e.is(actPublish) || e.job.uniqueKey == "" {
			continue
		}
		key := e.job.uniqueScope()
		owner := m.ownerOf(key, e.index)
		switch {
		case errors.Is(e.err, duplicate.ErrDuplicate):
			m.expectUnless(m.mayForgetRelease(key, e.index), e, m.mayOwnKey(owner, e.index),
				"%s was rejected at %s for a free key, last owned by %s", e.job.id, m.clock(e.begin), owner)
		case e.err == nil && owner != nil:
			reason := m.mayBeForgotten(owner.cause.begin, owner.cause.end)
			m.expectUnless(reason, e, m.mayHaveGivenUpKey(owner, e), "%s lost its key to %s", owner, e.job.id)
		}
	}
}

func (m model) keysLastUntilFinished() {
	for _, e := range m.events {
		if !e.is(actPublish) || e.job.untilFinishedKey == "" {
			continue
		}
		key := e.job.uniqueScope()
		owner := m.ownerOf(key, e.index)
		if owner == nil {
			continue
		}
		if errors.Is(e.err, duplicate.ErrDuplicate) {
			isTaken := !m.hasFreedKey(owner, e.begin)
			m.expectUnless(cmp.Or(m.mayKeepKey(owner, e.begin), m.mayForgetRelease(key, e.index)), e, isTaken,
				"%s was rejected at %s although %s had finished", e.job.id, m.clock(e.begin), owner)
		} else if e.err == nil {
			reason := cmp.Or(m.mayMissStore(stateStore, owner.cause.begin, owner.cause.end), firstExcuse(m.versionsOf(owner), m.mayBeDeleted))
			m.expectUnless(reason, e, m.mayHaveFreedKey(owner, e), "%s lost its key to %s", owner, e.job.id)
		}
	}
}

// lastRun returns the first run that finished the job of p, or nil.
func (m model) lastRun(p *publish) *run {
	i := slices.IndexFunc(m.runs, func(r *run) bool { return r.publish.Serial == p.Serial && r.state() != "" && !r.isSpared() })
	if i < 0 {
		return nil
	}
	return m.runs[i]
}

func (m model) mayHaveFreedKey(p *publish, e *event) bool {
	last := m.lastRun(p)
	hasFinished := last != nil && !last.End.After(e.end)
	return hasFinished || p.deadline > 0 || slices.ContainsFunc(m.versionsOf(p), m.duplicate) || m.mayHaveGivenUpKey(p, e)
}

func (m model) hasFreedKey(p *publish, at time.Time) bool {
	last := m.lastRun(p)
	return last != nil && at.Sub(last.End) > m.writeLag(last.End) && !m.mayBeCancelled(p)
}
