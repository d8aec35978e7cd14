package amqp

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
)

var (
	_ core.Prefetcher  = (*source)(nil)
	_ core.SlotResizer = (*source)(nil)
)

// For each out-of-order ack the broker scans the channel's unacknowledged messages, so a
// source with many slots consumes on several channels.
const (
	slotsPerChannel = 128
	maxChannels     = 32
)

// maxAhead caps the prefetch beyond the slots of a small process, because some hosted plans
// close a connection that has 1,000 unacknowledged messages.
const maxAhead = 512

// subscribe starts consuming the job queue, which has the given settings.
func (s *source) subscribe(ctx context.Context, c *broker.Conn, queue retention.Settings) error {
	// Resizing cancels the consumer, which would delete an auto-delete queue or activate
	// another single active consumer.
	plain := queue.Unknown == nil && !s.topology.SingleActive &&
		queue.Arguments["auto_delete"] != true && queue.Arguments["x-single-active-consumer"] != true
	s.adaptive = plain && s.options.Prefetch == 0
	limit := s.options.prefetch(s.binding)
	if s.adaptive {
		limit = max(s.binding.Concurrency, 1)
	}
	s.limit.Store(int64(limit))
	channels := 1
	if plain {
		allowed := int(c.AMQP.Config.ChannelMax) / 4 // the rest is for delays and declarations
		channels = max(min(min(limit, s.binding.Concurrency)/slotsPerChannel, maxChannels, allowed), 1)
	}
	for i := range channels {
		share := func() int { return min(max((s.prefetch()+i)/channels, 1), math.MaxUint16) }
		work := &consume.Subscription{
			Link: s.consuming, Queue: s.binding.Queue, Name: nameOf(s.binding, "consumer"),
			InOrder: s.topology.SingleActive, Quorum: s.options.QueueType == QueueQuorum,
			Prefetch: share, Prepare: s.declare, Deliver: s.deliver,
			IsIsolated: isIsolated, IsolationLock: s.driver.isolationLock, Requeue: s.releaseEach,
			OnSessionEnd: s.onSessionEnd, OnPaused: s.requeueBuffered, OnShrunk: s.requeueSurplus, OnState: s.onState(partConsume + part(i)),
		}
		if err := work.Start(ctx); err != nil {
			return err
		}
		s.consumers = append(s.consumers, work)
	}
	s.subscribed.Store(true)
	return nil
}

// declare restores the topology for a new session. open has declared it for the first ones.
func (s *source) declare(c *broker.Conn) error {
	if !s.subscribed.Load() {
		return nil
	}
	return s.topology.Declare(c)
}

// prefetch returns the current limit on unsettled jobs.
func (s *source) prefetch() int { return int(s.limit.Load()) }

// SetSlots implements core.SlotResizer.
func (s *source) SetSlots(n int) { s.slots = n }

// SetPrefetch implements core.Prefetcher.
func (s *source) SetPrefetch(n int) bool {
	if !s.adaptive {
		return false
	}
	slots := cmp.Or(s.slots, s.binding.Concurrency)
	n = min(n, slots+max(slots, maxAhead))
	before := int(s.limit.Swap(int64(n)))
	for _, work := range s.consumers {
		if n < before {
			work.Shrink()
		} else if n > before {
			work.Resize()
		}
	}
	return true
}

// requeueSurplus returns the waiting deliveries above the limit to the broker.
func (s *source) requeueSurplus() {
	s.mu.Lock()
	keep := min(max(s.prefetch()-len(s.inFlight), 0), len(s.buffer))
	surplus := slices.Clone(s.buffer[keep:])
	s.buffer = slices.Delete(s.buffer, keep, len(s.buffer))
	s.mu.Unlock()
	for _, h := range surplus {
		s.requeueUncounted(h, func(err error) {
			if err != nil {
				s.retain(h)
			}
		})
	}
}

// isSurplus reports whether the engine holds h although the limit leaves no room for it.
func (s *source) isSurplus(h *consume.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, inFlight := s.inFlight[h]
	return s.adaptive && inFlight && !s.stopped && len(s.inFlight) > s.prefetch()
}

// requeueUncounted returns a job so that no other worker takes it for a crash. Where a nack
// counts as a failed delivery, the job is republished instead and loses its place.
func (s *source) requeueUncounted(h *consume.Delivery, done func(error)) {
	if s.nackCounts || isIsolated(h) {
		s.republish(h, nil, done)
		return
	}
	s.nack(h, done)
}
