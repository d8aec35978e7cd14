package jobrecord

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

const (
	// A record remembers this many publishes. It forgets finished ones first.
	MaxPublishes = 100
	// keptFinished is how many finished ones it keeps, to recognise their late updates.
	keptFinished = 4
	// RedeliveryWindow is the least time that a cancellation outlives the drop of its job.
	RedeliveryWindow = time.Hour
)

// Publish is what a record knows about one publish of its job id.
type Publish struct {
	Identity
	Current   bool // the record shows this one
	Finished  bool // a worker has given it a final outcome
	Cancelled bool
	// ForAll extends the cancellation to the subscribers that have no record of the publish yet.
	ForAll bool
	// In is the subscriber that has cancelled the publish. Only a marker has it.
	In subscriber

	// RunAt is the end of the latest delay.
	RunAt time.Time
	// Until is the time at which the cancellation ends.
	Until time.Time

	// UniqueKey is the unique key that the publish owns. UniqueIn is the process in which it took the key.
	UniqueKey, UniqueIn string

	// The remaining fields tell a foreign job from a later one with the same content.

	// Step is the least number of attempts plus deferrals that its next delivery can have.
	Step int
	// Owner says where the job is. It is the positive id of a run while a worker has the job, and
	// the negated id after that run has returned it to the broker. It is 0 before the first run.
	// Keeping the id lets a repeated update of that run be recognised.
	Owner int64
	// SeenAt is the latest start or end of its runs. A run that began earlier cannot be a later job.
	SeenAt time.Time
}

// Live reports whether a worker may still start the publish.
func (p Publish) Live() bool { return !p.Finished && !p.Cancelled }

// Covers reports whether p is cancelled and is the publish that s was delivered from. A foreign job
// has no identity of its own, so a delivery with the same content counts only if the cancelled job
// could be there: it must not have been dropped yet, and its step cannot have gone down.
func (p *Publish) Covers(s *Subject) bool {
	switch {
	case !p.Cancelled || !p.Matches(&s.Identity):
		return false
	case !p.Foreign:
		return true
	case p.Owner == s.RunID || p.Owner == -s.RunID:
		// This run has the job, or had it last.
		return true
	case p.Finished || s.Spared: // the cancellation has been used up by another message
		return false
	case s.Step < p.Step: // its worker may have crashed after recording a retry that it never stored
		return s.Redelivered && s.Step == p.Step-1
	}
	// While a worker holds the job, the same step arrives again only if the broker has taken it back.
	atBroker := p.Owner <= 0
	return atBroker || s.Step > p.Step || s.Redelivered
}

// Find returns the publish that an update is about, with its record.
func (n *Entry) Find(u *Update) (record *Edit, found *Publish) {
	for _, e := range n.Records {
		for i := range e.Publishes {
			p := &e.Publishes[i]
			if p.Covers(&u.Subject) {
				return e, p
			}
			if p.Cancelled || !p.Matches(&u.Identity) {
				continue
			}
			// A new run after the end of a foreign job means that the producer has sent the same content again.
			isNewRun := u.RunID != 0 && u.RunID != p.Owner && !u.Redelivered && !u.At.Before(p.SeenAt)
			isSentAgain := p.Foreign && p.Finished && isNewRun
			// An undated publish matches every revision, so it must not displace the one that has this revision.
			isWeakerMatch := p.Foreign && found != nil && found.Revision == u.Revision && p.Revision != u.Revision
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
func (n *Entry) outlived(u *Update) *Edit {
	if u.IsPublish() || u.state().Finished() {
		return nil
	}
	isSeenLater := func(p Publish) bool {
		// The first run of an undated job may be reported after its retry, which has a date.
		isSameJob := p.Matches(&u.Identity) || u.Matches(&p.Identity)
		return isSameJob && u.At.Before(p.SeenAt)
	}
	for _, e := range n.Records {
		if slices.ContainsFunc(e.Publishes, isSeenLater) {
			return e
		}
	}
	return nil
}

// addPublish makes room for a publish and adds it. Those that are forgotten while they may
// still be delivered are covered by a range of revisions instead.
func (e *Edit) addPublish(id Identity) *Publish {
	surplus := len(e.Publishes) - keptFinished
	e.Publishes = slices.DeleteFunc(e.Publishes, func(p Publish) bool {
		surplus--
		return surplus >= 0 && p.Finished && !p.Cancelled && !p.Current
	})
	if len(e.Publishes) >= MaxPublishes {
		i := slices.IndexFunc(e.Publishes, func(p Publish) bool { return !p.Current })
		if p := e.Publishes[i]; p.Live() {
			e.ForgottenBelow = max(e.ForgottenBelow, p.Revision+1)
		} else if !p.Finished {
			e.Floor = max(e.Floor, p.Revision+1)
			e.forgottenStale = append(e.forgottenStale, p)
		}
		e.MarkerUntil = Later(e.MarkerUntil, e.Publishes[i].RunAt.Add(InactiveRetention))
		e.Publishes = slices.Delete(e.Publishes, i, i+1)
	}
	e.Publishes = append(e.Publishes, Publish{Identity: id})
	return &e.Publishes[len(e.Publishes)-1]
}

// takeUniqueKey makes p the only owner of its job's unique key.
func (e *Edit) takeUniqueKey(p *Publish, u *Update) {
	key := duplicate.UniqueKey(u.Job)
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

// adoptUniqueKey is takeUniqueKey for a publish that a worker reports first, for example because its
// publisher could not reach the store. It leaves the key to another unfinished publish, which may be the later one.
func (e *Edit) adoptUniqueKey(p *Publish, u *Update) {
	key := duplicate.UniqueKey(u.Job)
	isTaken := slices.ContainsFunc(e.Publishes, func(other Publish) bool { return other.Live() && other.UniqueKey == key })
	if key == "" || isTaken || p.Foreign {
		return
	}
	e.takeUniqueKey(p, u)
	if _, origin, owned := duplicate.UniqueOwner(u.Job); owned {
		p.UniqueIn = origin
	}
}

// follow applies a worker's update to the publish that it is about.
func (r *Rules) follow(p *Publish, u *Update, state State, now time.Time) {
	p.RunAt = Later(p.RunAt, u.RunAt)
	if p.Cancelled {
		p.Until = Later(p.Until, p.RunAt.Add(r.Retention(StateInactive)))
	}
	if p.Foreign && !p.Finished {
		p.SeenAt = Later(p.SeenAt, Later(u.At, u.Attempt.FinishedAt))
	}
	repeated := p.Owner < 0 && p.Owner == -u.RunID // this run has already returned the job
	if p.Foreign && !p.Finished && u.Step >= p.Step && !repeated {
		p.Step = u.Step
		p.Owner = u.RunID
		returnsToBroker := u.Attempt.Outcome != "" && !u.Waiting && !state.Finished()
		if returnsToBroker && !p.Cancelled {
			p.Owner = -u.RunID
			if !u.RunAt.IsZero() && u.Reason != core.ReasonPostponed {
				// A retry or a deferral comes back at the next step.
				p.Step++
			}
		}
	}
	if !state.Finished() {
		return
	}
	p.Finished = true
	// Another subscriber may be far behind.
	if p.Cancelled && !p.ForAll && (p.Foreign || !u.Repeatable) {
		p.Until = now.Add(min(RedeliveryWindow, r.Retention(StateInactive)))
	}
}
