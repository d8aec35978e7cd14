package jobrecord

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

func (r *Record) subscriber() subscriber {
	hasExpired := r.Process == ""
	return subscriber{process: r.Process, address: r.Address, hasWorker: r.Step > 0 || r.IsCopy || hasExpired}
}

// excludes reports whether a job belongs to another subscriber. A process stays the same one at a new address.
func (o subscriber) excludes(s *Subject) bool {
	if s.Place.Peers == nil || o.process == s.Process {
		return false
	}
	// The config also covers a record without an address, and subscribers of which only one has been moved yet.
	if !slices.Contains(s.Place.Peers.Subscribers(s.Process), o.process) && !areNeighbours(o.address, s.Place.Address) {
		return false
	}
	if s.RunID == 0 {
		return s.Place.Peers.AreApart(s.Process, o.process, false)
	}
	return s.Place.Peers.AreApart(o.process, s.Process, o.hasWorker)
}

// areNeighbours reports whether two addresses are different queues or groups of one kind of broker.
func areNeighbours(a, b string) bool {
	first := address.Parse(a)
	second := address.Parse(b)
	return a != "" && b != "" && first.Kind == second.Kind && !first.SameQueue(second)
}

// isOfAnother reports whether a record belongs to another subscriber than a job does.
func (entry *Entry) isOfAnother(e *Edit, s *Subject) bool {
	if s.Place.Peers == nil || e.Process == s.Process || e.State == "" {
		return false
	}
	// Records that are apart stay so, also after an earlier release has dropped their addresses.
	isOwn := func(own *Edit) bool {
		isApart := own.IsCopy || e.IsCopy || own.EventOf(s.Identity) != nil
		return own.Process == s.Process && isApart
	}
	return slices.ContainsFunc(entry.Records, isOwn) || e.subscriber().excludes(s)
}

// SeenBy returns the entry without the records of other subscribers.
func (entry *Entry) SeenBy(s *Subject) *Entry {
	isOfAnother := func(e *Edit) bool { return entry.isOfAnother(e, s) }
	if !slices.ContainsFunc(entry.Records, isOfAnother) {
		return entry
	}
	return &Entry{ID: entry.ID, Records: slices.DeleteFunc(slices.Clone(entry.Records), isOfAnother), whole: entry}
}

// EventOf returns the latest publish with an identity, in whichever queue, or nil.
func (r *Record) EventOf(id Identity) *Publish {
	id.Queue = ""
	for i := range slices.Backward(r.Publishes) {
		if r.Publishes[i].Matches(&id) {
			return &r.Publishes[i]
		}
	}
	return nil
}

// othersWith returns the records that a view from SeenBy leaves out, and that list a publish.
func (entry *Entry) othersWith(id Identity) []*Edit {
	if entry.whole == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(entry.whole.Records), func(e *Edit) bool { return slices.Contains(entry.Records, e) || e.EventOf(id) == nil })
}

// chooseOriginal follows the publisher's update of e, or a worker's first one. They come in any order.
func (entry *Entry) chooseOriginal(e *Edit, u *Update) {
	others := entry.othersWith(u.Identity)
	// The replays of two subscribers have one identity, but are no common event.
	if len(others) == 0 || u.Job.Meta.Replayed() > 0 {
		return
	}
	wasTakenForAlias := slices.ContainsFunc(others, func(other *Edit) bool { return other.PublishedAs == u.Process })
	e.IsCopy = !u.IsPublish() && !wasTakenForAlias
	e.Changed = true
	if e.IsCopy {
		if !slices.ContainsFunc(others, (*Edit).isOriginal) {
			others[0].IsCopy = false
			others[0].Changed = true
		}
		return
	}
	for _, other := range others {
		other.IsCopy = true
		other.Changed = true
		if other.PublishedAs == u.Process {
			other.PublishedAs = ""
		}
	}
}

func (e *Edit) isOriginal() bool { return !e.IsCopy }

// WithoutCopies returns the records that a read without a process means.
func WithoutCopies(records []*Edit) []*Edit {
	if !slices.ContainsFunc(records, (*Edit).isOriginal) {
		return records[:min(len(records), 1)]
	}
	return slices.DeleteFunc(records, func(e *Edit) bool { return e.IsCopy })
}

// inheritCancellation cancels or removes the new publish p of e, if that was done for all subscribers before this one received it.
func (r *Rules) inheritCancellation(entry *Entry, e *Edit, p *Publish, now time.Time) {
	// One cancellation drops one foreign message in each queue.
	if slices.ContainsFunc(e.Publishes, func(earlier Publish) bool { return earlier.Cancelled && earlier.Matches(&p.Identity) }) {
		return
	}
	for _, other := range entry.othersWith(p.Identity) {
		if !other.EventOf(p.Identity).ForAll {
			continue
		}
		r.CancelPublish(e, p, now)
		if p.Current {
			e.MarkCancelled(now)
		}
		if p.Current && other.Removed {
			e.Erase(now)
		}
		return
	}
}

// cancelsForAll reports whether the cancellation in another subscriber's record covers a job.
func (p *Publish) cancelsForAll(s *Subject) bool {
	id := s.Identity
	id.Queue = ""
	return p.ForAll && p.Matches(&id)
}

// HasCopyIn reports whether another subscriber has a record of a waiting job. A move to it leaves only that one.
func (entry *Entry) HasCopyIn(process string, e *Edit) bool {
	p := e.Current()
	if p == nil || !e.Visible() || e.State.Finished() {
		return false
	}
	return slices.ContainsFunc(entry.Records, func(other *Edit) bool {
		return other.Process == process && (other.IsCopy || e.IsCopy) && other.EventOf(p.Identity) != nil
	})
}
