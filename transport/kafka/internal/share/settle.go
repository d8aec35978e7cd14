package share

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
)

// Settle implements core.Source. A record is acknowledged only after its retry or dead letter is
// stored. Dead-lettered records are rejected, and all others accepted.
func (s *Source) Settle(batch []core.Settlement, done func(i int, err error)) {
	for i := range batch {
		item, callback := &batch[i], func(err error) { done(i, err) }
		switch a, ok := item.D.Native.(*acquired); {
		case !ok:
			s.retries.SettleOne(item, callback)
		case item.Verdict == core.VerdictRelease && item.Next == nil:
			callback(s.release(a))
		case item.Verdict == core.VerdictDead:
			s.settle(a, s.cfg.Successor(item, a.record), kgo.AckReject, callback)
		default:
			s.settle(a, s.cfg.Successor(item, a.record), kgo.AckAccept, callback)
		}
	}
}

// settle produces successor, unless it is nil, and then acknowledges the record. A second
// settlement of the same record is stale.
func (s *Source) settle(a *acquired, successor *kgo.Record, status kgo.AckStatus, done func(error)) {
	s.mu.Lock()
	stale := a.removed || a.settling
	a.settling = true
	s.mu.Unlock()
	switch {
	case stale:
		done(core.ErrStale)
	case successor == nil:
		s.queueAck(ack{a, status, done})
	default:
		s.retries.Produce(successor, func(err error) {
			if err == nil {
				s.queueAck(ack{a, status, done})
				return
			}
			s.mu.Lock()
			a.settling = false
			s.mu.Unlock()
			done(err)
		})
	}
}

// release makes a record ready again and keeps its lock.
func (s *Source) release(a *acquired) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.removed {
		return core.ErrStale
	}
	if a.inFlight {
		s.endFlightLocked(a)
		at, _ := slices.BinarySearchFunc(s.ready, a, byPosition)
		s.ready = slices.Insert(s.ready, at, a)
	}
	notify.Wake(s.retries.WakeReceive)
	return nil
}

func byPosition(a, b *acquired) int {
	return cmp.Or(cmp.Compare(a.record.Partition, b.record.Partition), cmp.Compare(a.record.Offset, b.record.Offset))
}

// Isolate implements core.Isolator. A share group cannot store a count, so its record is replaced with a copy
// in the due topic.
func (s *Source) Isolate(ctx context.Context, d *core.Delivery, body []byte) (*core.Delivery, error) {
	a, ok := d.Native.(*acquired)
	if !ok {
		return s.retries.Isolate(ctx, d, body)
	}
	return nil, notify.Result(func(done func(error)) { s.settle(a, s.cfg.IsolatedCopy(a.record, body), kgo.AckAccept, done) })
}

// MarkAlone implements core.AloneMarker. Isolated jobs always come from the due topic.
func (s *Source) MarkAlone(ctx context.Context, d *core.Delivery) error {
	return s.retries.MarkAlone(ctx, d)
}

// requeue moves a record to the due topic with its body unchanged.
func (s *Source) requeue(a *acquired, done func(error)) {
	s.settle(a, s.cfg.RequeuedCopy(a.record, a.redeliveries), kgo.AckAccept, done)
}

// requeueAll requeues the unsettled records at shutdown and waits for all acknowledgements. It
// releases a record only if that fails, because a release raises the delivery count like a crash.
// The broker releases any record that remains after the timeout.
func (s *Source) requeueAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, producer.SettleTimeout+group.CommitTimeout)
	defer cancel()
	s.mu.Lock()
	unsettled := slices.DeleteFunc(slices.SortedFunc(maps.Keys(s.acquired), byPosition), func(a *acquired) bool { return a.settling })
	s.mu.Unlock()
	for _, a := range unsettled {
		s.requeue(a, func(err error) {
			if err != nil {
				s.settle(a, nil, kgo.AckRelease, func(error) {})
			}
		})
	}
	for n := s.numAcquired(); n > 0; n = s.numAcquired() {
		if !wait.Sleep(ctx, 5*time.Millisecond) {
			return fmt.Errorf("%d jobs were not requeued in time: share group %s will redeliver them, which counts as a crash", n, s.cfg.Group)
		}
	}
	return nil
}

func (s *Source) numAcquired() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acquired)
}
