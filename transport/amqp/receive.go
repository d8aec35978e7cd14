package amqp

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
)

// deliver takes what the subscription reads.
func (s *source) deliver(h *consume.Delivery) {
	if s.delays.TakeEarly(h, s.prefetch()/2) {
		return
	}
	s.mu.Lock()
	s.queueLocked(h)
	s.mu.Unlock()
	notify.Wake(s.arrived)
}

// queueLocked puts a delivery among those that wait: as the broker sent them, and
// where priorities count a higher one before what was fetched before it. mu is held.
func (s *source) queueLocked(h *consume.Delivery) {
	if h.Sequence == 0 {
		s.last++
		h.Sequence = s.last
	}
	before := sent
	if s.topology.Priorities && h.Settled == nil {
		before = s.higher
	}
	if n := len(s.ready); n == 0 || before(s.ready[n-1], h) < 0 {
		s.ready = append(s.ready, h)
		return
	}
	i, _ := slices.BinarySearchFunc(s.ready, h, before)
	s.ready = slices.Insert(s.ready, i, h)
}

// sent compares deliveries by their arrival.
func sent(a, b *consume.Delivery) int { return cmp.Compare(a.Sequence, b.Sequence) }

// higher compares them by their priority first.
func (s *source) higher(a, b *consume.Delivery) int {
	var unset uint8
	if s.options.QueueType == QueueQuorum {
		unset = quorumNormal
	}
	return cmp.Or(cmp.Compare(cmp.Or(b.Priority, unset), cmp.Or(a.Priority, unset)), sent(a, b))
}

// over forgets what an ended session has delivered. It comes again, and that is no
// sign of a crash: we live.
func (s *source) over(ended *consume.Session) {
	s.delays.Drop(ended)
	s.mu.Lock()
	defer s.mu.Unlock()
	var lost []*consume.Delivery
	s.ready = slices.DeleteFunc(s.ready, func(h *consume.Delivery) bool {
		if h.Session == ended {
			lost = append(lost, h)
		}
		return h.Session == ended
	})
	for h := range s.given {
		if h.Session == ended {
			lost = append(lost, h)
			delete(s.given, h)
		}
	}
	if s.lonely != nil && s.lonely.Session == ended {
		s.lonely = nil
	}
	s.driver.pardons.SessionLost(s.binding.Queue, lost)
	notify.Wake(s.arrived) // deliveries of other channels may have waited behind these
}

// spare gives back deliveries that are not wanted now. The channel is closed when the
// broker has answered them all; refused gets those that it does not take back.
func (s *source) spare(hs []*consume.Delivery, refused func(*consume.Delivery)) <-chan struct{} {
	var left notify.Pending
	left.Add(len(hs))
	for _, h := range hs {
		s.release(h, nil, func(err error) {
			if err != nil {
				refused(h)
			}
			left.Add(-1)
		})
	}
	return left.Zero()
}

// retain keeps a delivery for the engine, unless it is stale.
func (s *source) retain(h *consume.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.Session.Stale() { // over may have been here
		return
	}
	s.queueLocked(h)
	notify.Wake(s.arrived)
}

// Receive implements core.Source. While the queue is not consumed it waits; Notices
// say so meanwhile.
func (s *source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	s.setYielded(false)
	for {
		if hs := s.next(limit); len(hs) > 0 {
			ds, found := make([]*core.Delivery, len(hs)), 0
			for i, h := range hs {
				ds[i] = s.delivery(h)
				if h.Redelivered && ds[i].Found.N > 0 && !h.Reported {
					h.Reported = true
					found++
				}
			}
			if found > 0 {
				s.health.notices.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: found})
			}
			return ds, nil
		}
		if err := cmp.Or(s.work.Failure(), s.delays.Failure()); err != nil {
			return nil, err
		}
		select {
		case <-s.arrived:
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// Yield implements core.Yielder. A single active consumer keeps its queue, and what it was
// sent: cancelled it would let another run jobs beside those that it still has.
func (s *source) Yield() {
	if !s.topology.SingleActive {
		s.setYielded(true)
	}
}

func (s *source) setYielded(yielded bool) {
	s.mu.Lock()
	changed := s.yielded != yielded
	s.yielded = yielded
	s.mu.Unlock()
	if changed {
		for _, work := range s.work {
			work.SetPaused(yielded)
		}
	}
}

// next takes what is there, at most limit. What must be alone comes alone; what has
// gone stale while it waited is dropped.
func (s *source) next(limit int) []*consume.Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*consume.Delivery
	for len(s.ready) > 0 && len(out) < limit && !s.stopped {
		h := s.ready[0]
		switch {
		case h.Session.Stale(): // over sees to it
			return out
		case h.Settled != nil && len(out) > 0:
			return out
		default:
			out = append(out, h)
			s.given[h] = struct{}{}
		}
		s.ready[0] = nil
		s.ready = s.ready[1:]
		if h.Settled != nil {
			s.lonely = h
			return out
		}
	}
	return out
}

// delivery is what the engine sees of a message.
func (s *source) delivery(h *consume.Delivery) *core.Delivery {
	return &core.Delivery{
		Body:    bytes.Clone(h.Body), // a handler that writes into its payload must not change what is stored again
		Headers: message.ForeignHeaders(h.Headers),
		ID:      h.MessageId,
		Found:   s.found(h),
		Charged: isCharged(h),
		Lost:    h.Session.Lost,
		Native:  h,
	}
}

// found is what the engine hears of that. After a classic queue's node was restarted,
// all its messages say that they were delivered before: more in a row than a few
// crashed workers can have held are no suspects.
func (s *source) found(h *consume.Delivery) core.Count {
	found := s.counted(h)
	switch {
	case !h.Redelivered:
		s.row = 0
	case found.N == redelivery.Unknown:
		if s.row++; s.row > maxRow*s.options.prefetch(s.binding) {
			found.N = 1
		}
	}
	return found
}

// maxRow is how many workers' prefetched messages may all be suspects.
const maxRow = 4
