package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// Settle implements core.Source. What takes the place of a record is produced and
// confirmed before the broker hears that the record is done with.
func (s *shareSource) Settle(batch []core.Settlement, done func(i int, err error)) {
	for i := range batch {
		item, answer := &batch[i], func(err error) { done(i, err) }
		if c, is := item.D.Native.(*claim); is {
			s.settle(c, item, answer)
		} else {
			s.group.settle(item, answer)
		}
	}
}

func (s *shareSource) settle(c *claim, item *core.Settlement, done func(error)) {
	if item.Verdict == core.VerdictRelease && item.Next == nil {
		done(s.release(c))
		return
	}
	status := kgo.AckAccept
	if item.Verdict == core.VerdictDead {
		status = kgo.AckReject
	}
	s.replace(c, s.group.successor(item, c.record), status, done)
}

// replace stores what takes a claim's place, nil for nothing, and then tells the broker
// what became of the record.
func (s *shareSource) replace(c *claim, r *kgo.Record, status kgo.AckStatus, done func(error)) {
	if !s.begin(c) {
		done(core.ErrStale)
		return
	}
	if r == nil {
		s.tell(answerTo{c, status, done})
		return
	}
	s.group.produce(r, func(err error) {
		if err != nil {
			s.group.mu.Lock()
			c.moving = false
			s.group.mu.Unlock()
			done(err)
			return
		}
		s.tell(answerTo{c, status, done})
	})
}

// begin notes that a claim has its verdict. false: it is no longer ours, or has one.
func (s *shareSource) begin(c *claim) bool {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	if c.gone || c.moving {
		return false
	}
	c.moving = true
	return true
}

// release makes a claim the next one that is handed out: it stays ours.
func (s *shareSource) release(c *claim) error {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	if c.gone {
		return core.ErrStale
	}
	if c.out {
		s.returnLocked(c)
		at, _ := slices.BinarySearchFunc(s.ready, c, inOrder)
		s.ready = slices.Insert(s.ready, at, c)
	}
	wake(s.group.wake)
	return nil
}

func inOrder(a, b *claim) int {
	return cmp.Or(cmp.Compare(a.record.Partition, b.record.Partition), cmp.Compare(a.record.Offset, b.record.Offset))
}

// move takes a claim to the due store as it is.
func (s *shareSource) move(c *claim, done func(error)) {
	s.replace(c, s.movedOf(c), kgo.AckAccept, done)
}

// movedOf is a claimed record on its way to the due store as it is. That it was given out
// before says that it may have run once; and no more than that, however often it was: each
// time after the first it was to be moved and not run.
func (s *shareSource) movedOf(c *claim) *kgo.Record {
	r, pause := message.Copy(c.record, c.record.Value), time.Duration(0)
	if c.found > 0 {
		message.AddHeader(r, message.HeaderFound, "1")
		pause = crashPause
	}
	s.group.topology.RouteDue(r, time.Now().Add(pause))
	return r
}

// Isolate implements core.Isolator, as in group mode.
func (s *shareSource) Isolate(ctx context.Context, d *core.Delivery, charged []byte) (*core.Delivery, error) {
	c, is := d.Native.(*claim)
	if !is {
		return s.group.Isolate(ctx, d, charged)
	}
	answer := make(chan error, 1)
	s.replace(c, s.group.chargedOf(c.record, charged), kgo.AckAccept, func(err error) { answer <- err })
	return nil, <-answer // both steps have a time limit
}

// MarkAlone implements core.AloneMarker. Only the due store has charged jobs.
func (s *shareSource) MarkAlone(ctx context.Context, d *core.Delivery) error {
	return s.group.MarkAlone(ctx, d)
}

// giveBack takes what is left to the due store, or gives it back to the share group where
// that cannot be. It waits for what has its verdict. What is left in the end the broker
// takes back by itself.
func (s *shareSource) giveBack(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout+commitTimeout)
	defer cancel()
	s.group.mu.Lock()
	var left []*claim
	for c := range s.claims {
		if !c.moving {
			left = append(left, c)
		}
	}
	s.group.mu.Unlock()
	slices.SortFunc(left, inOrder)
	for _, c := range left {
		s.move(c, func(err error) {
			if err != nil {
				s.replace(c, nil, kgo.AckRelease, func(error) {})
			}
		})
	}
	for {
		switch n := s.holds(); {
		case n == 0:
			return nil
		case !cluster.Sleep(ctx, 5*time.Millisecond):
			return fmt.Errorf("%d jobs could not be given back in time: share group %s hands them out again, and they count as found", n, s.group.topology.Group)
		}
	}
}

// holds is how many claims there are.
func (s *shareSource) holds() int {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	return len(s.claims)
}
