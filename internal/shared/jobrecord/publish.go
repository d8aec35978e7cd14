package jobrecord

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

const (
	// MaxPublishes limits the publishes that a record lists. Finished ones are pruned first.
	MaxPublishes = 100
	// recentPublishes is how many of the latest publishes stay listed when they are finished, so that their late updates are recognised.
	recentPublishes = 4
	// RedeliveryWindow is how long a cancellation stays after a worker has dropped the message, in case the broker delivers it again.
	RedeliveryWindow = time.Hour
)

// Publish is the state of one sending of a job id.
type Publish struct {
	Identity
	Current   bool // the record has the state of this publish
	Finished  bool // a worker has given it a final outcome
	Cancelled bool
	// ForAll extends the cancellation to the subscribers that have no record of the publish yet.
	ForAll bool
	// In is the subscriber in which the publish is cancelled. It is set only in a Marker.
	In subscriber

	// RunAt is the end of the latest delay.
	RunAt time.Time
	// Until is the time at which the cancellation ends.
	Until time.Time

	// UniqueKey is the duplicate.TypedUniqueKey that the publish owns. UniqueIn is the process in which it took the key.
	UniqueKey, UniqueIn string

	// The remaining fields distinguish a foreign job from a later one with the same content.

	// Step is the lowest step that the next delivery can have.
	Step int
	// Owner is the id of the latest run, and its sign says where the job is. It is 0 before the first run, 7 while run 7
	// has the job, and -7 after run 7 has returned the job to the broker. A repeated update of run 7 is recognised by that.
	Owner int64
	// SeenAt is the latest start or end of a run. A run that began before it cannot belong to a later job.
	SeenAt time.Time
}

// CanStart reports whether a worker may still start the publish.
func (p Publish) CanStart() bool { return !p.Finished && !p.Cancelled }

// Cancels reports whether p is cancelled and s is a delivery of p.
//
// A foreign job is identified only by its content, and a later job with the same content must run. So s counts as p only
// if no worker has dropped p yet, and if the step of s fits. For example, p is cancelled while it waits for its retry
// at step 2. A delivery at step 2 is that retry and is dropped. A first delivery at step 1 is a new job and runs.
func (p *Publish) Cancels(s *Subject) bool {
	switch {
	case !p.Cancelled || !p.Matches(&s.Identity):
		return false
	case !p.Foreign:
		return true
	case p.Owner == s.RunID || p.Owner == -s.RunID:
		// This run has the job, or had it last.
		return true
	case p.Finished || s.ExemptFromCancel:
		// One cancellation drops one message, and another message was that one.
		return false
	case s.Step < p.Step:
		// A worker may have recorded a retry, and crashed before it stored the retry at the broker.
		return s.Redelivered && s.Step == p.Step-1
	}
	// While a worker holds the job, the same step arrives again only if the broker has taken it back.
	atBroker := p.Owner <= 0
	return atBroker || s.Step > p.Step || s.Redelivered
}

// Find returns the publish that an update is about, with its record. Both are nil if no record lists the publish.
// A cancelled publish wins over other matches.
func (entry *Entry) Find(u *Update) (record *Edit, found *Publish) {
	for _, e := range entry.Records {
		for i := range e.Publishes {
			p := &e.Publishes[i]
			if p.Cancels(&u.Subject) {
				return e, p
			}
			if p.Cancelled || !p.Matches(&u.Identity) {
				continue
			}
			// A new run after the end of a foreign job means that the producer has sent the same content again.
			isNewRun := u.RunID != 0 && u.RunID != p.Owner && !u.Redelivered && !u.At.Before(p.SeenAt)
			isSentAgain := p.Foreign && p.Finished && isNewRun
			// An undated publish matches every revision. A publish with the exact revision is the better match.
			isWeakerMatch := p.Foreign && found != nil && found.Revision == u.Revision && p.Revision != u.Revision
			if !isSentAgain && !isWeakerMatch {
				record, found = e, p
			}
		}
	}
	return record, found
}

// recordSeenAfter returns the record of a foreign job that was seen after u's run began, or nil.
//
// Such a run is probably an earlier delivery of that job. If Apply added it as a new publish, no update would ever finish
// that publish. If the run does belong to another job, the update with its final outcome adds the publish.
func (entry *Entry) recordSeenAfter(u *Update) *Edit {
	if u.IsPublish() || u.state().Finished() {
		return nil
	}
	isSeenLater := func(p Publish) bool {
		// Matches is not symmetric: the first run of an undated job may be reported after its retry, which has a timestamp.
		isSameJob := p.Matches(&u.Identity) || u.Matches(&p.Identity)
		return isSameJob && u.At.Before(p.SeenAt)
	}
	for _, e := range entry.Records {
		if slices.ContainsFunc(e.Publishes, isSeenLater) {
			return e
		}
	}
	return nil
}

// addPublish prunes the list of publishes and appends a new one.
func (e *Edit) addPublish(id Identity) *Publish {
	e.pruneFinished()
	if len(e.Publishes) >= MaxPublishes {
		e.pruneOldest()
	}
	e.Publishes = append(e.Publishes, Publish{Identity: id})
	return &e.Publishes[len(e.Publishes)-1]
}

// pruneFinished removes the finished publishes from the list, except the recent, cancelled and current ones.
func (e *Edit) pruneFinished() {
	older := len(e.Publishes) - recentPublishes
	e.Publishes = slices.DeleteFunc(e.Publishes, func(p Publish) bool {
		isOld := older > 0
		older--
		return isOld && p.Finished && !p.Cancelled && !p.Current
	})
}

// pruneOldest removes the oldest publish that is not current. Its message may still be at the broker,
// so a range of revisions takes its place; see Record.PrunedBelow.
func (e *Edit) pruneOldest() {
	i := slices.IndexFunc(e.Publishes, func(p Publish) bool { return !p.Current })
	oldest := e.Publishes[i]
	switch {
	case oldest.CanStart():
		e.PrunedBelow = max(e.PrunedBelow, oldest.Revision+1)
	case oldest.Stale():
		e.Floor = max(e.Floor, oldest.Revision+1)
		e.prunedStale = append(e.prunedStale, oldest)
	}
	e.MarkerUntil = Later(e.MarkerUntil, oldest.RunAt.Add(InactiveRetention))
	e.Publishes = slices.Delete(e.Publishes, i, i+1)
}

// assignUniqueKey makes p the only owner of its job's unique key.
func (e *Edit) assignUniqueKey(p *Publish, u *Update) {
	key := duplicate.TypedUniqueKey(u.Job)
	if key == "" {
		return
	}
	for i := range e.Publishes {
		if e.Publishes[i].UniqueKey == key {
			e.Publishes[i].UniqueKey = ""
		}
	}
	p.UniqueKey = key
	p.UniqueIn = u.Process
	e.Changed = true
}

// assignUniqueKeyIfFree is assignUniqueKey for a publish that a worker reports first, for example because its publisher
// could not reach the store. If another unfinished publish has the key, that one may be newer and keeps it.
func (e *Edit) assignUniqueKeyIfFree(p *Publish, u *Update) {
	key := duplicate.TypedUniqueKey(u.Job)
	isTaken := slices.ContainsFunc(e.Publishes, func(other Publish) bool { return other.CanStart() && other.UniqueKey == key })
	if key == "" || isTaken || p.Foreign {
		return
	}
	e.assignUniqueKey(p, u)
	if _, origin, owned := duplicate.UniqueOwner(u.Job); owned {
		p.UniqueIn = origin
	}
}

// updatePublish applies a worker's update to p. state is the state to which the update leads.
func (r *Rules) updatePublish(p *Publish, u *Update, state State, now time.Time) {
	p.RunAt = Later(p.RunAt, u.RunAt)
	if p.Cancelled {
		p.Until = Later(p.Until, p.RunAt.Add(r.Retention(StateInactive)))
	}
	if p.Foreign && !p.Finished {
		p.trackForeignRun(u, state)
	}
	if !state.Finished() {
		return
	}
	p.Finished = true
	// After a drop, the cancellation only has to cover a redelivery. It keeps its full length if another
	// subscriber may be far behind, or if the publish may be sent again.
	if p.Cancelled && !p.ForAll && (p.Foreign || !u.Repeatable) {
		p.Until = now.Add(min(RedeliveryWindow, r.Retention(StateInactive)))
	}
}

// trackForeignRun updates SeenAt, Step and Owner of an unfinished foreign publish.
func (p *Publish) trackForeignRun(u *Update, state State) {
	p.SeenAt = Later(p.SeenAt, Later(u.At, u.Attempt.FinishedAt))
	hasReturnedJob := p.Owner < 0 && p.Owner == -u.RunID
	if u.Step < p.Step || hasReturnedJob { // The update is late or repeated.
		return
	}
	p.Step = u.Step
	p.Owner = u.RunID
	returnsToBroker := u.Attempt.Outcome != "" && !u.Waiting && !state.Finished()
	if !returnsToBroker || p.Cancelled {
		return
	}
	p.Owner = -u.RunID
	isRetryOrDeferral := !u.RunAt.IsZero() && u.Reason != jobrun.ReasonPostponed
	if isRetryOrDeferral {
		p.Step++
	}
}
