package tracking

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/shared/address"
)

// A topic or an exchange gives one publish to several subscribers. Each has its own record of it. That of the process
// which the job was published to is the original, and the others are copies, which their workers add.

// subscriber is the process that a record or a cancellation belongs to.
type subscriber struct {
	process, address string
	// hasWorker is false while the process may be no more than a producer's name for the topic.
	hasWorker bool
}

func (r *record) subscriber() subscriber {
	hasExpired := r.Process == ""
	return subscriber{process: r.Process, address: r.address, hasWorker: r.step > 0 || r.isCopy || hasExpired}
}

// excludes reports whether a job belongs to another subscriber. A process stays the same one at a new address.
func (o subscriber) excludes(s *subject) bool {
	if s.place.Peers == nil || o.process == s.process {
		return false
	}
	// The config also covers a record without an address, and subscribers of which only one has been moved yet.
	if !slices.Contains(s.place.Peers.Subscribers(s.process), o.process) && !areNeighbours(o.address, s.place.Address) {
		return false
	}
	if s.runID == 0 {
		return s.place.Peers.AreApart(s.process, o.process, false)
	}
	return s.place.Peers.AreApart(o.process, s.process, o.hasWorker)
}

// areNeighbours reports whether two addresses are different queues or groups of one kind of broker.
func areNeighbours(a, b string) bool {
	first := address.Parse(a)
	second := address.Parse(b)
	return a != "" && b != "" && first.Kind == second.Kind && !first.SameQueue(second)
}

// isOfAnother reports whether a record belongs to another subscriber than a job does.
func (n *entry) isOfAnother(e *edit, s *subject) bool {
	if s.place.Peers == nil || e.Process == s.process || e.State == "" {
		return false
	}
	// Records that are apart stay so, also after an earlier release has dropped their addresses.
	isOwn := func(own *edit) bool {
		isApart := own.isCopy || e.isCopy || own.eventOf(s.identity) != nil
		return own.Process == s.process && isApart
	}
	return slices.ContainsFunc(n.records, isOwn) || e.subscriber().excludes(s)
}

// seenBy returns the entry without the records of other subscribers.
func (n *entry) seenBy(s *subject) *entry {
	isOfAnother := func(e *edit) bool { return n.isOfAnother(e, s) }
	if !slices.ContainsFunc(n.records, isOfAnother) {
		return n
	}
	return &entry{id: n.id, records: slices.DeleteFunc(slices.Clone(n.records), isOfAnother), whole: n}
}

// eventOf returns the latest publish with an identity, in whichever queue, or nil.
func (r *record) eventOf(id identity) *publish {
	id.queue = ""
	for i := range slices.Backward(r.publishes) {
		if r.publishes[i].matches(&id) {
			return &r.publishes[i]
		}
	}
	return nil
}

// othersWith returns the records that a view from seenBy leaves out, and that list a publish.
func (n *entry) othersWith(id identity) []*edit {
	if n.whole == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.whole.records), func(e *edit) bool { return slices.Contains(n.records, e) || e.eventOf(id) == nil })
}

// chooseOriginal follows the publisher's update of e, or a worker's first one. They come in any order.
func (n *entry) chooseOriginal(e *edit, u *update) {
	others := n.othersWith(u.identity)
	// The replays of two subscribers have one identity, but are no common event.
	if len(others) == 0 || u.job.Meta.Replayed() > 0 {
		return
	}
	wasTakenForAlias := slices.ContainsFunc(others, func(other *edit) bool { return other.origin == u.process })
	e.isCopy = !u.isPublish() && !wasTakenForAlias
	e.changed = true
	if e.isCopy {
		if !slices.ContainsFunc(others, (*edit).isOriginal) {
			others[0].isCopy = false
			others[0].changed = true
		}
		return
	}
	for _, other := range others {
		other.isCopy = true
		other.changed = true
		if other.origin == u.process {
			other.origin = ""
		}
	}
}

func (e *edit) isOriginal() bool { return !e.isCopy }

// withoutCopies returns the records that a read without a process means.
func withoutCopies(records []*edit) []*edit {
	if !slices.ContainsFunc(records, (*edit).isOriginal) {
		return records[:min(len(records), 1)]
	}
	return slices.DeleteFunc(records, func(e *edit) bool { return e.isCopy })
}

// inheritCancellation cancels or removes the new publish p of e, if that was done for all subscribers before this one received it.
func (o *Options) inheritCancellation(n *entry, e *edit, p *publish, now time.Time) {
	// One cancellation drops one foreign message in each queue.
	if slices.ContainsFunc(e.publishes, func(earlier publish) bool { return earlier.cancelled && earlier.matches(&p.identity) }) {
		return
	}
	for _, other := range n.othersWith(p.identity) {
		if !other.eventOf(p.identity).forAll {
			continue
		}
		o.cancelPublish(e, p, now)
		if p.current {
			e.markCancelled(now)
		}
		if p.current && other.removed {
			e.erase(now)
		}
		return
	}
}

// cancelsForAll reports whether the cancellation in another subscriber's record covers a job.
func (p *publish) cancelsForAll(s *subject) bool {
	id := s.identity
	id.queue = ""
	return p.forAll && p.matches(&id)
}
