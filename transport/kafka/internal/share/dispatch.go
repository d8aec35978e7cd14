package share

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// acquired is a record whose acquisition lock this member holds, and the Native value of its
// delivery.
type acquired struct {
	// record is the client's own value, because a copy cannot be acknowledged.
	record       *kgo.Record
	redeliveries int
	lockDuration time.Duration
	lost         chan struct{} // closed when the lock is lost

	// Guarded by Source.mu.
	// lockedAt is when the lock was acquired or last renewed.
	lockedAt time.Time
	inFlight bool
	settling bool // its outcome is being stored or acknowledged
	removed  bool // acknowledged or lost
}

// Receive implements core.Source. Due retries come before new jobs.
func (s *Source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	for {
		s.mu.Lock()
		ds, err := s.takeLocked(limit)
		s.receiving = len(ds) == 0
		s.mu.Unlock()
		s.retries.ReportRedelivered(ds)
		if len(ds) > 0 || err != nil {
			return ds, err
		}
		notify.Wake(s.wakeFetch)
		if !notify.Wait(ctx, s.retries.WakeReceive) {
			s.mu.Lock()
			s.receiving = false
			s.mu.Unlock()
			return nil, nil
		}
	}
}

// takeLocked dispatches up to limit records. A suspected poison job gets a batch of its own.
func (s *Source) takeLocked(limit int) ([]*core.Delivery, error) {
	ds, more, err := s.retries.TakeLocked(limit)
	for more && len(s.ready) > 0 && len(ds) < limit && !slices.ContainsFunc(ds, suspectedPoison) {
		a := s.ready[0]
		if a.redeliveries >= group.PoisonThreshold && len(ds) > 0 {
			break
		}
		s.ready = s.ready[1:]
		a.inFlight = true
		s.retries.BeginFlightLocked()
		d := message.Delivery(a.record, s.cfg.Binding.Content)
		d.Foreign = s.cfg.IsForeign(a.record.Topic)
		d.ID = message.ID(a.record)
		d.Found = core.Count{N: a.redeliveries}
		d.Lost = a.lost
		d.Native = a
		ds = append(ds, d)
	}
	return ds, err
}

func suspectedPoison(d *core.Delivery) bool { return d.Found.N >= group.PoisonThreshold }

// pushFront makes a record the next one to dispatch.
func (s *Source) pushFront(a *acquired) {
	s.mu.Lock()
	if !a.removed {
		s.ready = slices.Insert(s.ready, 0, a)
	}
	s.mu.Unlock()
	notify.Wake(s.retries.WakeReceive)
}

func (s *Source) endFlightLocked(a *acquired) {
	if a.inFlight {
		a.inFlight = false
		s.retries.EndFlightLocked()
	}
}

// removeLocked forgets a record that is acknowledged or lost. A loss cancels its handler.
func (s *Source) removeLocked(a *acquired, lost bool) {
	if a.removed {
		return
	}
	a.removed = true
	s.endFlightLocked(a)
	delete(s.acquired, a)
	s.ready = slices.DeleteFunc(s.ready, func(b *acquired) bool { return b == a })
	if lost {
		close(a.lost)
	}
}
