package tracking

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state/duplicate"
)

const (
	// A record remembers this many publishes. It forgets finished ones first.
	maxPublishes = 100
	// keptFinished is how many finished ones it keeps, to recognise their late updates.
	keptFinished = 4
	// redeliveryWindow is the least time that a cancellation outlives the drop of its job.
	redeliveryWindow = time.Hour
)

// publish is what a record knows about one publish of its job id.
type publish struct {
	identity
	current   bool // the record shows this one
	finished  bool // a worker has given it a final outcome
	cancelled bool
	// forAll extends the cancellation to the subscribers that have no record of the publish yet.
	forAll bool
	// in is the subscriber that has cancelled the publish. Only a marker has it.
	in subscriber

	// runAt is the end of the latest delay.
	runAt time.Time
	// until is the time at which the cancellation ends.
	until time.Time

	// uniqueKey is the unique key that the publish owns. uniqueIn is the process in which it took the key.
	uniqueKey, uniqueIn string

	// The remaining fields tell a foreign job from a later one with the same content.

	// step is the least number of attempts plus deferrals that its next delivery can have.
	step int
	// owner says where the job is. It is the positive id of a run while a worker has the job, and
	// the negated id after that run has returned it to the broker. It is 0 before the first run.
	// Keeping the id lets a repeated update of that run be recognised.
	owner int64
	// seenAt is the latest start or end of its runs. A run that began earlier cannot be a later job.
	seenAt time.Time
}

func (p publish) live() bool { return !p.finished && !p.cancelled }

// covers reports whether p is cancelled and is the publish that s was delivered from. A foreign job
// has no identity of its own, so a delivery with the same content counts only if the cancelled job
// could be there: it must not have been dropped yet, and its step cannot have gone down.
func (p *publish) covers(s *subject) bool {
	switch {
	case !p.cancelled || !p.matches(&s.identity):
		return false
	case !p.foreign:
		return true
	case p.owner == s.runID || p.owner == -s.runID:
		// This run has the job, or had it last.
		return true
	case p.finished || s.spared: // the cancellation has been used up by another message
		return false
	case s.step < p.step: // its worker may have crashed after recording a retry that it never stored
		return s.redelivered && s.step == p.step-1
	}
	// While a worker holds the job, the same step arrives again only if the broker has taken it back.
	atBroker := p.owner <= 0
	return atBroker || s.step > p.step || s.redelivered
}

// find returns the publish that an update is about, with its record.
func (n *entry) find(u *update) (record *edit, found *publish) {
	for _, e := range n.records {
		for i := range e.publishes {
			p := &e.publishes[i]
			if p.covers(&u.subject) {
				return e, p
			}
			if p.cancelled || !p.matches(&u.identity) {
				continue
			}
			// A new run after the end of a foreign job means that the producer has sent the same content again.
			isNewRun := u.runID != 0 && u.runID != p.owner && !u.redelivered && !u.at.Before(p.seenAt)
			isSentAgain := p.foreign && p.finished && isNewRun
			// An undated publish matches every revision, so it must not displace the one that has this revision.
			isWeakerMatch := p.foreign && found != nil && found.revision == u.revision && p.revision != u.revision
			if !isSentAgain && !isWeakerMatch {
				record, found = e, p
			}
		}
	}
	return record, found
}

// outlived returns the record of a foreign job that was seen after u's run began, or
// nil. The run was probably an earlier delivery of that job, and nothing would finish it as a new
// publish. If it was another job, its final outcome still records it.
func (n *entry) outlived(u *update) *edit {
	if u.isPublish() || u.state().Finished() {
		return nil
	}
	isSeenLater := func(p publish) bool {
		// The first run of an undated job may be reported after its retry, which has a date.
		isSameJob := p.matches(&u.identity) || u.matches(&p.identity)
		return isSameJob && u.at.Before(p.seenAt)
	}
	for _, e := range n.records {
		if slices.ContainsFunc(e.publishes, isSeenLater) {
			return e
		}
	}
	return nil
}

// addPublish makes room for a publish and adds it. Those that are forgotten while they may
// still be delivered are covered by a range of revisions instead.
func (e *edit) addPublish(id identity) *publish {
	surplus := len(e.publishes) - keptFinished
	e.publishes = slices.DeleteFunc(e.publishes, func(p publish) bool {
		surplus--
		return surplus >= 0 && p.finished && !p.cancelled && !p.current
	})
	if len(e.publishes) >= maxPublishes {
		i := slices.IndexFunc(e.publishes, func(p publish) bool { return !p.current })
		if p := e.publishes[i]; p.live() {
			e.forgottenBelow = max(e.forgottenBelow, p.revision+1)
		} else if !p.finished {
			e.floor = max(e.floor, p.revision+1)
			e.forgottenStale = append(e.forgottenStale, p)
		}
		e.markerUntil = later(e.markerUntil, e.publishes[i].runAt.Add(inactiveRetention))
		e.publishes = slices.Delete(e.publishes, i, i+1)
	}
	e.publishes = append(e.publishes, publish{identity: id})
	return &e.publishes[len(e.publishes)-1]
}

// takeUniqueKey makes p the only owner of its job's unique key.
func (e *edit) takeUniqueKey(p *publish, u *update) {
	key := duplicate.UniqueKey(u.job)
	if key == "" {
		return
	}
	for i := range e.publishes {
		if e.publishes[i].uniqueKey == key {
			e.publishes[i].uniqueKey = ""
		}
	}
	p.uniqueKey = key
	p.uniqueIn = u.process
	e.changed = true
}

// adoptUniqueKey is takeUniqueKey for a publish that a worker reports first, for example because its
// publisher could not reach the store. It leaves the key to another unfinished publish, which may be the later one.
func (e *edit) adoptUniqueKey(p *publish, u *update) {
	key := duplicate.UniqueKey(u.job)
	isTaken := slices.ContainsFunc(e.publishes, func(other publish) bool { return other.live() && other.uniqueKey == key })
	if key == "" || isTaken || p.foreign {
		return
	}
	e.takeUniqueKey(p, u)
	if _, origin, owned := duplicate.UniqueOwner(u.job); owned {
		p.uniqueIn = origin
	}
}

// follow applies a worker's update to the publish that it is about.
func (o *Options) follow(p *publish, u *update, state State, now time.Time) {
	p.runAt = later(p.runAt, u.runAt)
	if p.cancelled {
		p.until = later(p.until, p.runAt.Add(o.retention(StateInactive)))
	}
	if p.foreign && !p.finished {
		p.seenAt = later(p.seenAt, later(u.at, u.attempt.FinishedAt))
	}
	repeated := p.owner < 0 && p.owner == -u.runID // this run has already returned the job
	if p.foreign && !p.finished && u.step >= p.step && !repeated {
		p.step = u.step
		p.owner = u.runID
		returnsToBroker := u.attempt.Outcome != "" && !u.waiting && !state.Finished()
		if returnsToBroker && !p.cancelled {
			p.owner = -u.runID
			if !u.runAt.IsZero() && u.reason != core.ReasonPostponed {
				// A retry or a deferral comes back at the next step.
				p.step++
			}
		}
	}
	if !state.Finished() {
		return
	}
	p.finished = true
	// Another subscriber may be far behind.
	if p.cancelled && !p.forAll && (p.foreign || !u.repeatable) {
		p.until = now.Add(min(redeliveryWindow, o.retention(StateInactive)))
	}
}

// cancelPublish stops one publish from starting.
func (o *Options) cancelPublish(e *edit, p *publish, now time.Time) {
	p.cancelled = true
	p.until = later(p.runAt, now).Add(o.retention(StateInactive))
	e.cancelBelow = max(e.cancelBelow, p.revision+1)
	e.markerUntil = later(e.markerUntil, p.until)
	if !slices.Contains(e.outstanding, p.revision) {
		e.outstanding = append(e.outstanding[max(len(e.outstanding)-maxPublishes, 0):], p.revision)
	}
}

// cancelledUntil is how long the record must stay for its cancellations.
func (r *record) cancelledUntil() (until time.Time) {
	if r.floor > 0 {
		until = r.markerUntil
	}
	for _, p := range r.publishes {
		until = later(until, p.until)
	}
	return until
}

// marker is the part of an entry that workers look up for the jobs they hold.
type marker struct {
	cancelBelow int64 // see record.cancelBelow
	reports     int64
	floor       int64
	cancelled   []publish
	// lockedUntil is record.lockedUntil of an unfinished job.
	lockedUntil time.Time
}

// marker returns nil if workers need nothing from the entry.
func (n *entry) marker() *marker {
	var m marker
	for _, e := range n.records {
		if e.deleted {
			continue
		}
		m.reports = m.reports + e.reports
		m.floor = max(m.floor, e.floor)
		if !e.lockedUntil.IsZero() && e.unfinished() {
			m.lockedUntil = later(m.lockedUntil, e.lockedUntil)
		}
		if e.slot == 0 {
			m.cancelBelow = e.cancelBelow
		}
		for _, p := range e.publishes {
			if p.cancelled {
				// An earlier release has cancelled for all subscribers, and has stored no address.
				if e.address != "" {
					p.in = e.subscriber()
				}
				m.cancelled = append(m.cancelled, p)
			}
		}
	}
	if m.cancelBelow == 0 && m.reports == 0 && m.floor == 0 && m.cancelled == nil && m.lockedUntil.IsZero() {
		return nil
	}
	return new(m)
}

// cancels reports whether a delivery must not start. For a foreign job that is recognised only
// by its content, it also returns the cancelled publish.
func (m *marker) cancels(s *subject) (cancelled bool, guess *publish) {
	if m == nil {
		return false, nil
	}
	others := 0
	isCancelledForAll, hasOwn := false, false
	for i := range m.cancelled {
		p := &m.cancelled[i]
		if p.in.excludes(s) {
			others++
			isCancelledForAll = isCancelledForAll || p.cancelsForAll(s)
			continue
		}
		if p.covers(s) {
			if p.foreign && p.owner != s.runID {
				guess = p
			}
			return true, guess
		}
		hasOwn = hasOwn || p.matches(&s.identity)
	}
	if isCancelledForAll && !hasOwn {
		return true, nil
	}
	isFloorOfOthers := others > 0 && others == len(m.cancelled)
	return s.below(m.floor) && !isFloorOfOthers, nil
}

// replaces reports whether a delivery is cancelled while its job lives on in a later message, as after a retry by an operator.
func (m *marker) replaces(s *subject) bool {
	if m == nil {
		return false
	}
	isCurrent := func(p publish) bool { return p.current && !p.in.excludes(s) }
	isOld := func(p publish) bool { return !p.foreign && !p.in.excludes(s) && p.covers(s) }
	return slices.ContainsFunc(m.cancelled, isOld) && !slices.ContainsFunc(m.cancelled, isCurrent)
}

// replacedError is the cancellation of a delivery that a marker replaces.
type replacedError struct{}

func (replacedError) Error() string { return "a later message of the job has replaced this one" }
func (replacedError) Unwrap() error { return core.ErrCancelled }

// holdsBack reports whether a delivery must wait, because Republish may be about to cancel it. The replacement
// need not: its revision is no earlier than the lock.
func (m *marker) holdsBack(s *subject) bool {
	return m != nil && m.lockedUntil.After(time.Now()) && s.revision < m.lockedUntil.Add(-republishTimeout).UnixMicro()
}

// below reports whether a job is in the cancelled range of revisions. The revision of a replay
// or of an undated job does not say when it was published.
func (s *subject) below(floor int64) bool {
	if s.job.Meta.Replayed() > 0 || undated(s.revision) {
		return s.revision == floor-1
	}
	return s.revision < floor
}
