package jobrecord

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Unfinished reports whether a cancellation would have something to stop.
func (e *Edit) Unfinished() bool {
	return !e.State.Finished() || e.CancelScope.IsAwaited || slices.ContainsFunc(e.Publishes, Publish.CanStart)
}

// MarkCancelled discards a waiting job. A running one is left to its worker.
func (e *Edit) MarkCancelled(now time.Time) {
	if e.State.Finished() {
		return
	}
	e.Cancelled = true
	if e.State != StateActive {
		e.Conclude(core.OutcomeDiscarded, jobrun.ReasonCancelled, jobrun.ErrCancelled.Error(), now)
	}
}

// MayOwnKey reports whether p is cancelled and may still hold a unique key.
func (e *Edit) MayOwnKey(p Publish) bool {
	if p.Tag == UnknownTag {
		// The base layout stores neither the key nor the flag.
		return p.Cancelled || (p.Current && e.Reason == jobrun.ReasonCancelled)
	}
	return p.Cancelled && p.UniqueKey != ""
}

// CancelPublish stops one publish from starting.
func (r *Rules) CancelPublish(e *Edit, p *Publish, now time.Time) {
	p.Cancelled = true
	p.Until = Later(p.RunAt, now).Add(r.Retention(StateInactive))
	e.CancelBelow = max(e.CancelBelow, p.Revision+1)
	e.MarkerUntil = Later(e.MarkerUntil, p.Until)
	if !slices.Contains(e.Outstanding, p.Revision) {
		e.Outstanding = append(e.Outstanding[max(len(e.Outstanding)-MaxPublishes, 0):], p.Revision)
	}
}

// cancelledUntil is how long the record must stay for its cancellations.
func (r *Record) cancelledUntil() (until time.Time) {
	if r.Floor > 0 {
		until = r.MarkerUntil
	}
	for _, p := range r.Publishes {
		until = Later(until, p.Until)
	}
	return until
}

// cancelScope says how far the cancellation of a record goes.
type cancelScope struct {
	// ForAll is set if the request names no subscriber, and the broker can have several.
	ForAll bool
	// IsAwaited is set if, in addition, a known subscriber has yet to receive the current publish.
	IsAwaited bool
}

// cancelForAll extends the cancellation that is about to be made to the subscribers that have no record yet.
func (r *Rules) cancelForAll(e *Edit, now time.Time) {
	for i := range e.Publishes {
		p := &e.Publishes[i]
		// A subscriber that has run a foreign job would take the next one with its content for the cancelled one.
		isWaiting := e.CancelScope.ForAll && p.CanStart() && !p.Foreign
		isAwaited := e.CancelScope.IsAwaited && p.Current
		if isWaiting || isAwaited {
			p.ForAll = true
			r.CancelPublish(e, p, now)
		}
	}
}

// CancelPublishes stops all unfinished publishes of a record from starting.
func (r *Rules) CancelPublishes(e *Edit, now time.Time) {
	e.Floor = max(e.Floor, e.PrunedBelow)
	r.cancelForAll(e, now)
	for i := range e.Publishes {
		if p := &e.Publishes[i]; p.CanStart() {
			r.CancelPublish(e, p, now)
		}
	}
	e.Withdrawn = !e.State.Finished() && e.State != StateActive
}

// LockedRevision is the revision of the publish that the record's lock is for.
func (r *Record) LockedRevision() int64 { return r.LockedUntil.Add(-RepublishTimeout).UnixMicro() }

// CompleteRepublish cancels the old publish if the record is still locked, but the new one is current already. Its
// publisher may have died before it could do so.
func (r *Rules) CompleteRepublish(e *Edit, now time.Time) {
	if e.LockedUntil.IsZero() || e.Revision != e.LockedRevision() {
		return
	}
	i := slices.IndexFunc(e.Publishes, func(p Publish) bool { return p.Current })
	if i > 0 && e.Publishes[i-1].CanStart() && e.Publishes[i-1].Revision < e.Revision {
		r.CancelPublish(e, &e.Publishes[i-1], now)
	}
}
