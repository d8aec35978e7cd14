package amqp

import (
	"context"
	"math"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// For each out-of-order ack the broker scans the channel's unacknowledged messages, so a
// source with many slots consumes each queue on several channels.
const (
	slotsPerChannel = 128
	maxChannels     = 32
)

// subscribe starts consuming the ready queues, which have the given settings. Each has the whole
// prefetch, and the buffer merges them in arrival order, so that neither starves the other.
func (s *source) subscribe(ctx context.Context, c *broker.Conn, queues []retention.Settings) error {
	plain := !s.topology.SingleActive && !slices.ContainsFunc(queues, mustKeepConsumer)
	s.adaptive = plain && s.options.Prefetch == 0
	limit := s.options.prefetch(s.binding)
	if s.adaptive {
		limit = max(s.binding.Concurrency, 1)
	}
	s.limit.Store(int64(limit))
	channels := 1
	if plain {
		allowed := int(c.AMQP.Config.ChannelMax) / 4 / len(queues) // the rest is for delays and declarations
		channels = max(min(min(limit, s.binding.Concurrency)/slotsPerChannel, maxChannels, allowed), 1)
	}
	var acquire func(*broker.Conn) (bool, error)
	if s.topology.Foreign && s.topology.SingleActive {
		acquire = (&orderLock{topology: s.topology}).acquire
		if _, err := acquire(c); err != nil { // a missing permission stops the start
			return err
		}
	}
	for _, queue := range queues {
		if s.topology.Foreign && queue.Type() == "stream" {
			return core.Setupf("process %s: queue %q is a stream, which keeps no progress for a consumer: bind a queue to the stream's exchange", s.binding.Process, queue.Queue)
		}
		for i := range channels {
			work := s.newSubscription(queue)
			work.Prefetch = func() int { return min(max((s.prefetch()+i)/channels, 1), math.MaxUint16) }
			work.Acquire = acquire
			if s.topology.Foreign && queue.Queue == s.topology.Queue && plain {
				work.Deliver = s.deliverShared
			}
			if err := work.Start(ctx); err != nil {
				return err
			}
			s.consumers = append(s.consumers, work)
		}
	}
	s.subscribed.Store(true)
	return nil
}

// mustKeepConsumer reports whether a queue's prefetch cannot be resized. Resizing cancels the consumer,
// which would delete an auto-delete queue or activate another single active consumer.
func mustKeepConsumer(queue retention.Settings) bool {
	return queue.Unknown != nil || queue.Arguments["auto_delete"] == true || queue.Arguments["x-single-active-consumer"] == true
}

// mayBeQuorum returns the configured type of a ready queue, or the detected one if it is used as it is.
func mayBeQuorum(t topology.Topology, queue retention.Settings) bool {
	if t.AsIs && queue.Queue == t.Queue {
		return queue.Unknown != nil || queue.Type() == topology.Quorum
	}
	return t.QueueType == topology.Quorum
}

func (s *source) newSubscription(queue retention.Settings) *consume.Subscription {
	quorum := mayBeQuorum(s.topology, queue)
	return &consume.Subscription{
		Link: s.consuming, Queue: queue.Queue, Name: nameOf(s.binding, "consumer"),
		InOrder: s.topology.SingleActive, Quorum: quorum, Prepare: s.declare, Deliver: s.deliver,
		OnArrival:  func(m *amqp091.Delivery) { noteArrival(s.binding, queue.Queue, m, quorum) },
		IsIsolated: isIsolated, IsolationLock: s.driver.isolationLock, Requeue: s.releaseEach,
		OnSessionEnd: s.onSessionEnd, OnPaused: s.requeueBuffered, OnShrunk: s.requeueSurplus,
		OnState: s.onState(partConsume + part(len(s.consumers))),
	}
}

// noteArrival prepares a message of one of b's queues before anything reads its headers. counts says
// whether that queue counts redeliveries.
func noteArrival(b core.Binding, queue string, m *amqp091.Delivery, counts bool) {
	if queue != b.Queue || (b.Content == core.ContentForeign && isOwnJob(b, m)) {
		return
	}
	switch b.Content {
	case core.ContentForeign:
		message.Distrust(m, queue, counts)
	case core.ContentMixed:
		message.KeepRoute(m)
	}
}

// declare restores the topology for a new session. open has declared it for the first ones.
func (s *source) declare(c *broker.Conn) error {
	if !s.subscribed.Load() {
		return nil
	}
	if err := s.topology.Declare(c); err != nil {
		return err
	}
	return s.topology.DeclareBindings(c)
}
