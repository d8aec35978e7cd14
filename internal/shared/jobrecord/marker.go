package jobrecord

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/codec"
)

// Marker is the part of an entry that workers look up for the jobs they hold.
type Marker struct {
	CancelBelow int64 // see Record.CancelBelow
	Reports     int64
	Floor       int64
	Cancelled   []Publish
	// LockedUntil is Record.LockedUntil of an unfinished job.
	LockedUntil time.Time
}

// Marker returns nil if workers need nothing from the entry.
func (entry *Entry) Marker() *Marker {
	var m Marker
	for _, e := range entry.Records {
		if e.Deleted {
			continue
		}
		m.Reports = m.Reports + e.Reports
		m.Floor = max(m.Floor, e.Floor)
		if !e.LockedUntil.IsZero() && e.Unfinished() {
			m.LockedUntil = Later(m.LockedUntil, e.LockedUntil)
		}
		if e.Slot == 0 {
			m.CancelBelow = e.CancelBelow
		}
		for _, p := range e.Publishes {
			if p.Cancelled {
				// An earlier release has cancelled for all subscribers, and has stored no address.
				if e.Address != "" {
					p.In = e.subscriber()
				}
				m.Cancelled = append(m.Cancelled, p)
			}
		}
	}
	if m.CancelBelow == 0 && m.Reports == 0 && m.Floor == 0 && m.Cancelled == nil && m.LockedUntil.IsZero() {
		return nil
	}
	return new(m)
}

// Cancels reports whether a delivery must not start. For a foreign job that is recognised only
// by its content, it also returns the cancelled publish.
func (m *Marker) Cancels(s *Subject) (cancelled bool, guess *Publish) {
	if m == nil {
		return false, nil
	}
	others := 0
	isCancelledForAll, hasOwn := false, false
	for i := range m.Cancelled {
		p := &m.Cancelled[i]
		if p.In.excludes(s) {
			others++
			isCancelledForAll = isCancelledForAll || p.cancelsForAll(s)
			continue
		}
		if p.Cancels(s) {
			if p.Foreign && p.Owner != s.RunID {
				guess = p
			}
			return true, guess
		}
		hasOwn = hasOwn || p.Matches(&s.Identity)
	}
	if isCancelledForAll && !hasOwn {
		return true, nil
	}
	isFloorOfOthers := others > 0 && others == len(m.Cancelled)
	return s.isBelowFloor(m.Floor) && !isFloorOfOthers, nil
}

// Replaces reports whether a delivery is cancelled while its job lives on in a later message, as after a retry by an operator.
func (m *Marker) Replaces(s *Subject) bool {
	if m == nil {
		return false
	}
	isCurrent := func(p Publish) bool { return p.Current && !p.In.excludes(s) }
	isOld := func(p Publish) bool { return !p.Foreign && !p.In.excludes(s) && p.Cancels(s) }
	return slices.ContainsFunc(m.Cancelled, isOld) && !slices.ContainsFunc(m.Cancelled, isCurrent)
}

// HoldsBack reports whether a delivery must wait, because a republication may be about to cancel it. The replacement
// need not: its revision is no earlier than the lock.
func (m *Marker) HoldsBack(s *Subject) bool {
	return m != nil && m.LockedUntil.After(time.Now()) && s.Revision < m.LockedUntil.Add(-RepublishTimeout).UnixMicro()
}

// HoldingBackAll returns a stored marker, which may be empty, with a lock that holds back every delivery.
// The end of the lock is the same in each call, so a worker records the wait once.
func HoldingBackAll(stored string) string {
	var m Marker
	if codec.Decode(stored, &m, MarkerLayout) != nil {
		m = Marker{}
	}
	m.LockedUntil = time.Date(2200, time.January, 1, 0, 0, 0, 0, time.UTC)
	return string(codec.Encode(nil, &m, MarkerLayout))
}

// isBelowFloor reports whether a job is in the cancelled range of revisions. The revision of a replay
// or of an undated job does not say when it was published.
func (s *Subject) isBelowFloor(floor int64) bool {
	if s.Job.Meta.Replayed() > 0 || undated(s.Revision) {
		return s.Revision == floor-1
	}
	return s.Revision < floor
}
