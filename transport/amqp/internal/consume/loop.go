package consume

import (
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// consume is the basic.consume loop of one channel. It passes each delivery to Deliver until the
// session ends or Stop is called. A consumer's prefetch is fixed, so the loop replaces the consumer
// to pause, to resize the prefetch, and to run a suspected poison job in isolation.
func (s *Subscription) consume(session *Session, deliveries <-chan amqp091.Delivery) {
	if s.Acquire != nil {
		deliveries = s.resumeWhenAcquired(session)
		if deliveries == nil {
			return
		}
	}
	// afterIsolated is true while the prefetch is 1 because the last delivery was isolated.
	afterIsolated := false
	var w window
	for ok := true; ok; {
		if s.paused.Load() || deliveries == nil {
			if !s.waitWhilePaused(session, deliveries) {
				return
			}
			deliveries = s.resume(session, s.Prefetch())
			if deliveries == nil {
				return
			}
			afterIsolated, w = false, window{}
		}
		var freed <-chan struct{}
		if w.reduced && !afterIsolated {
			if session.room() <= 0 && session.Unsettled() < s.Prefetch() {
				w.refill()
				deliveries, ok = s.replace(session, deliveries, &w)
				continue
			}
			freed = session.freed
		}
		select {
		case <-freed:
		case <-s.pauseChanged:
		case d, ok := <-deliveries:
			if !ok {
				<-session.Lost // the session is about to end
				return
			}
			h := session.Track(d)
			isolated := s.IsIsolated != nil && !s.InOrder && s.IsIsolated(h)
			if !isolated && !afterIsolated {
				s.Deliver(h)
				continue
			}
			afterIsolated = isolated
			deliveries = s.restartAfter(session, deliveries, h, isolated)
			if deliveries == nil {
				return
			}
		case <-s.resized:
			if !afterIsolated { // otherwise the next delivery applies Prefetch
				deliveries, ok = s.replace(session, deliveries, &w)
			}
		case <-session.Lost:
			return
		case <-s.consuming.Done():
			if !s.InOrder {
				s.drain(session, deliveries, s.Deliver)
			}
			return
		}
	}
}

// acquireInterval is how often a standby calls Acquire.
const acquireInterval = 500 * time.Millisecond

// resumeWhenAcquired starts the first consumer once Acquire allows it. It returns nil if the session
// must not consume.
func (s *Subscription) resumeWhenAcquired(session *Session) <-chan amqp091.Delivery {
	for {
		acquired, err := s.Acquire(session.Conn)
		if err != nil {
			session.end(err)
			return nil
		}
		if acquired {
			return s.resume(session, s.Prefetch())
		}
		select {
		case <-time.After(acquireInterval):
		case <-session.Lost:
			return nil
		case <-s.consuming.Done():
			return nil
		}
	}
}

// waitWhilePaused cancels the consumer and waits for the pause to end. It returns false if
// the session must not consume again.
func (s *Subscription) waitWhilePaused(session *Session, deliveries <-chan amqp091.Delivery) bool {
	if deliveries != nil && !s.drain(session, deliveries, s.Deliver) {
		return false
	}
	s.OnPaused()
	for s.paused.Load() {
		select {
		case <-s.pauseChanged:
		case <-session.Lost:
			return false
		case <-s.consuming.Done():
			return false
		}
	}
	return true
}

// resume starts a new consumer. On failure it ends the session and returns nil.
func (s *Subscription) resume(session *Session, prefetch int) <-chan amqp091.Delivery {
	deliveries, err := session.Consume(s.Queue, s.Name, prefetch)
	if err != nil {
		session.end(Error(s.Queue, err))
		return nil
	}
	return deliveries
}

// restartAfter passes h on and starts a new consumer, with a prefetch of 1 if h ran alone.
// It returns nil if the session must not consume again.
func (s *Subscription) restartAfter(session *Session, deliveries <-chan amqp091.Delivery, h *Delivery, isolated bool) <-chan amqp091.Delivery {
	switch {
	case !s.isolate(session, deliveries, h, isolated):
		return nil
	case isolated:
		return s.resume(session, 1)
	}
	return s.resume(session, s.Prefetch())
}

// IsolationTime bounds how long an isolated job keeps others at the broker. It may wait long for its turn, or run
// long, and the engine decides what starts beside it.
const IsolationTime = 5 * time.Second

// isolate cancels the consumer so that the prefetch can change. If h runs alone, it
// requeues the later deliveries, passes h on and waits for its settlement or IsolationTime. It reports
// whether to consume again.
func (s *Subscription) isolate(session *Session, deliveries <-chan amqp091.Delivery, h *Delivery, isolated bool) bool {
	if !isolated {
		s.Deliver(h)
		return s.drain(session, deliveries, s.Deliver)
	}
	select {
	case s.IsolationLock <- struct{}{}:
	case <-session.Lost:
		return false
	case <-s.consuming.Done():
		s.Deliver(h)
		s.drain(session, deliveries, s.Deliver)
		return false
	}
	h.Settled = make(chan struct{})
	var behind []*Delivery
	if !s.drain(session, deliveries, func(other *Delivery) { behind = append(behind, other) }) {
		<-s.IsolationLock
		return false
	}
	kept := make(chan *Delivery, len(behind))
	select {
	case <-s.Requeue(behind, func(other *Delivery) { kept <- other }):
	case <-session.Lost:
	}
	<-s.IsolationLock
	s.Deliver(h)
	// The deliveries that could not be requeued follow h.
	for range len(kept) {
		s.Deliver(<-kept)
	}
	limit := time.After(IsolationTime)
	for {
		select {
		case <-h.Settled:
			return true
		case <-limit:
			return true
		case <-s.pauseChanged:
			if s.paused.Load() {
				s.OnPaused() // this also requeues h if it has not started
			}
		case <-session.Lost:
			return false
		case <-s.consuming.Done():
			return false
		}
	}
}

// drain cancels the consumer and passes on its remaining deliveries.
func (s *Subscription) drain(session *Session, deliveries <-chan amqp091.Delivery, pass func(*Delivery)) bool {
	if err := session.Cancel(); err != nil {
		session.end(fmt.Errorf("cancel the consumer: %w", broker.Cause(err)))
		return false
	}
	for d := range deliveries {
		pass(session.Track(d))
	}
	return true
}
