package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// answerTo is what the broker is to hear about a claim; done hears what it says to that.
type answerTo struct {
	claim  *claim
	status kgo.AckStatus
	done   func(error)
}

const (
	// flushPatience is how long one exchange is waited for before it is urged again.
	flushPatience = 2 * time.Second
	// noLock is when to look again at no locks.
	noLock = time.Hour
	// leaseCheck is how often at least it is looked which locks are over.
	leaseCheck = time.Second
	// connLife is how long a connection without traffic is kept: a share session lives as
	// long as its connection.
	connLife = 15 * time.Minute
)

var (
	// errUntold is the fate of an answer that the client did not pass on.
	errUntold = errors.New("the broker was not told")
	// errOver is that of a claim that could not be kept.
	errOver = errors.New("the broker's lock on the job is over, and could not be renewed in time")
)

// tell passes an answer on with others. One that comes too late for that is stale: what it
// stands for is stored, or it comes again.
func (s *shareSource) tell(a answerTo) {
	s.group.mu.Lock()
	late := s.silent
	if !late {
		s.answers = append(s.answers, a)
	}
	s.group.mu.Unlock()
	if late {
		a.done(core.ErrStale)
		return
	}
	wake(s.speak)
}

// fallSilent ends the telling.
func (s *shareSource) fallSilent() {
	s.group.mu.Lock()
	untold := s.answers
	s.answers, s.silent = nil, true
	s.group.mu.Unlock()
	for _, a := range untold {
		a.done(core.ErrStale)
	}
}

// doubt makes the source look at once which of its claims it still has.
func (s *shareSource) doubt() {
	s.group.mu.Lock()
	s.doubted = len(s.claims) > 0
	s.group.mu.Unlock()
	wake(s.speak)
}

// tellLoop tells the broker what became of records and keeps the locks on the others, one
// after the other: the client says of a whole exchange alone how it went.
func (s *shareSource) tellLoop() {
	defer s.fallSilent()
	timer := time.NewTimer(noLock)
	defer timer.Stop()
	for s.told.Err() == nil {
		if s.tellAnswers() {
			continue
		}
		timer.Reset(s.renew())
		select {
		case <-s.speak:
		case <-timer.C:
		case <-s.told.Done():
		}
	}
}

// tellAnswers passes on what has gathered; false: nothing has.
func (s *shareSource) tellAnswers() bool {
	s.group.mu.Lock()
	answers := s.answers
	s.answers = nil
	byStatus := map[kgo.AckStatus][]*claim{}
	for _, a := range answers {
		if !a.claim.gone { // the broker would refuse others for its sake
			byStatus[a.status] = append(byStatus[a.status], a.claim)
		}
	}
	s.group.mu.Unlock()
	if len(answers) == 0 {
		return false
	}
	failed := s.exchange(byStatus)
	for _, a := range answers {
		var err error
		s.group.mu.Lock()
		if failed[a.claim] != nil || a.claim.gone {
			err = core.ErrStale // what it stands for is stored, or it comes again
			s.loseLocked(a.claim)
		}
		s.dropLocked(a.claim)
		s.group.mu.Unlock()
		a.done(err)
	}
	if len(failed) > 0 {
		s.doubt()
	}
	return true
}

// renew keeps the locks whose third is over, in doubt all, and returns when to come again.
func (s *shareSource) renew() time.Duration {
	var due []*claim
	next, now := noLock, time.Now()
	s.group.mu.Lock()
	answered := map[*claim]bool{}
	for _, a := range s.answers {
		answered[a.claim] = true
	}
	for c := range s.claims {
		left := c.lease/3 - now.Sub(c.renewed)
		if !answered[c] && (s.doubted || left <= 0) {
			due, left = append(due, c), c.lease/3
		}
		next = min(next, left)
	}
	s.doubted = false
	s.group.mu.Unlock()
	s.renewEach(due, now)
	return max(next, 10*time.Millisecond)
}

// renewEach keeps the locks on claims. Where one of several was not kept it asks again
// for each by itself: the broker refuses all of a partition for the sake of one.
func (s *shareSource) renewEach(claims []*claim, now time.Time) {
	if claims = s.ours(claims); len(claims) == 0 {
		return
	}
	failed := s.exchange(map[kgo.AckStatus][]*claim{kgo.AckRenew: claims})
	for _, c := range claims {
		switch {
		case failed[c] == nil:
			s.group.mu.Lock()
			c.renewed = now
			s.group.mu.Unlock()
		case len(claims) > 1:
			s.renewEach([]*claim{c}, time.Now())
		default:
			s.lose(failed[c], c)
		}
	}
}

// ours are those of claims that are still ours.
func (s *shareSource) ours(claims []*claim) []*claim {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	return slices.DeleteFunc(claims, func(c *claim) bool { return c.gone })
}

// leaseLoop gives up each claim whose lock is over, also while the broker is away, and
// whatever is being told to it.
func (s *shareSource) leaseLoop() {
	for next := time.Duration(0); cluster.Sleep(s.told, next); {
		var over []*claim
		next = leaseCheck
		s.group.mu.Lock()
		for c := range s.claims {
			if left := c.left(); left <= 0 {
				over = append(over, c)
			} else {
				next = min(next, left)
			}
		}
		s.group.mu.Unlock()
		s.lose(errOver, over...)
	}
}

// left is for how long a claim's lock lasts. The mu of the source's group is held.
func (c *claim) left() time.Duration { return c.lease - time.Since(c.renewed) }

// lose says that claims are no longer ours.
func (s *shareSource) lose(why error, claims ...*claim) {
	for _, c := range claims {
		s.group.binding.Logger.Warn("kafka.lost", "ref", message.Ref(c.record), "error", why)
		s.group.mu.Lock()
		s.loseLocked(c)
		s.group.mu.Unlock()
	}
}

// loseLocked notes that a claim is no longer ours: its handler is cancelled.
func (s *shareSource) loseLocked(c *claim) {
	if !c.gone {
		s.dropLocked(c)
		close(c.lost)
	}
}

// exchange tells the broker something and returns the claims for which it did not take
// that, each with why.
func (s *shareSource) exchange(claims map[kgo.AckStatus][]*claim) map[*claim]error {
	s.outcomes.reset()
	limit := flushPatience
	s.group.mu.Lock()
	for status, of := range claims {
		for _, c := range of {
			c.record.Ack(status)
			limit = max(limit, c.left())
		}
	}
	s.group.mu.Unlock()
	err := s.flush(limit)
	failed := map[*claim]error{}
	for _, of := range claims {
		for _, c := range of {
			if why := cmp.Or(err, s.outcomes.of(c.record.Partition)); why != nil {
				failed[c] = why
			}
		}
	}
	return failed
}

// flush waits until the broker has heard everything, at most for as long as its locks
// last. The client does not try again by itself what was refused for a while.
func (s *shareSource) flush(limit time.Duration) error {
	for until := time.Now().Add(limit); ; {
		ctx, cancel := context.WithTimeout(s.told, flushPatience)
		err := s.client.FlushAcks(ctx)
		cancel()
		if err == nil || s.told.Err() != nil || time.Now().After(until) {
			return err
		}
	}
}

// outcomes are what the broker said to one exchange, by partition: the worst of each.
type outcomes struct {
	mu sync.Mutex
	by map[int32]error
}

func (o *outcomes) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.by = map[int32]error{}
}

// hear is called by the client.
func (o *outcomes) hear(_ *kgo.Client, results kgo.ShareAckResults) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range results {
		if o.by != nil && o.by[r.Partition] == nil {
			o.by[r.Partition] = r.Err
		}
	}
}

func (o *outcomes) of(partition int32) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err, heard := o.by[partition]
	if !heard {
		return errUntold
	}
	return err
}
