package amqp

import (
	"context"
	"errors"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// A charged copy that is found again has killed its worker, or was only on its way to
// one, or waited there, when something else brought that down. So that nobody pays for
// that, the worker declares a queue of the copy's own right before the run, in which
// there are never messages, and deletes it after the copy is settled: a copy whose
// queue is there was running.

const (
	// alonePrefix starts the marks of copies whose runs declare a queue: the name of
	// the work queue, a dot and the mark.
	alonePrefix = "alone."
	// aloneLife is for how long a queue outlives a worker that vanished and a copy that
	// nobody takes.
	aloneLife = 7 * 24 * time.Hour
)

var _ core.AloneMarker = (*source)(nil)

// aloneQueue is the queue that says that a charged copy has begun to run; "" = its
// publisher could not count on one.
func (s *source) aloneQueue(h *consume.Delivery) string {
	if mark, _ := h.Headers[message.HeaderCharged].(string); strings.HasPrefix(mark, alonePrefix) && len(s.topology.Queue)+len(mark) < message.MaxShortString {
		return s.topology.Queue + "." + mark
	}
	return ""
}

// MarkAlone implements core.AloneMarker.
func (s *source) MarkAlone(ctx context.Context, d *core.Delivery) error {
	h := d.Native.(*consume.Delivery)
	if err := s.takeTurn(ctx, h); err != nil {
		return err
	}
	queue := s.aloneQueue(h)
	if queue == "" {
		return nil
	}
	err := broker.OnChannel(h.Session.Conn, broker.DeclareQueue(queue, amqp091.Table{
		"x-queue-type": string(QueueClassic), "x-expires": aloneLife.Milliseconds(),
	}))
	said, refused := errors.AsType[*amqp091.Error](err)
	switch {
	case err == nil:
		h.HasMarker = true
		return nil
	case h.Session.Stale():
		return core.ErrStale
	case refused && said.Code == amqp091.AccessRefused:
		s.unmarked.Store(true)
		s.log.Warn("whether a job that kills workers was running or only waiting when one vanished cannot be told: let the user of the URL configure queues with such names", "queue", queue)
	}
	return err
}

// takeTurn waits until no source of this driver is giving deliveries back, and lets none
// do so until h is settled or stale. With ordering: queue nothing else is held.
func (s *source) takeTurn(ctx context.Context, h *consume.Delivery) error {
	if h.Settled == nil {
		return nil
	}
	select {
	case s.driver.turn <- struct{}{}:
	case <-h.Session.Lost:
		return core.ErrStale
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	go func() {
		select {
		case <-h.Settled:
		case <-h.Session.Lost:
		}
		<-s.driver.turn
	}()
	return nil
}

// hasBegun says whether a charged copy that was found again may have been running.
func (s *source) hasBegun(h *consume.Delivery) bool {
	queue := s.aloneQueue(h)
	if queue == "" {
		return true
	}
	err := broker.OnChannel(h.Session.Conn, broker.CheckQueue(queue))
	h.HasMarker = err == nil
	return !broker.IsNotFound(err)
}

// counted is how often a message was found unsettled after somebody vanished; a
// charged copy, after somebody vanished who ran it.
func (s *source) counted(h *consume.Delivery) core.Count {
	found := s.driver.pardons.Crashes(s.binding.Queue, &h.Delivery)
	if found.N == 0 || !isCharged(h) {
		return found
	}
	if !h.MarkerChecked {
		h.MarkerChecked, h.WasRunning = true, s.hasBegun(h)
	}
	if !h.WasRunning {
		return core.Count{}
	}
	return found
}

// forgetAlone deletes the queue of a copy that is settled.
func (s *source) forgetAlone(h *consume.Delivery) {
	if !h.HasMarker {
		return
	}
	s.busy.Add(1)
	go func() {
		defer s.busy.Add(-1)
		_ = broker.OnChannel(h.Session.Conn, func(ch *amqp091.Channel) error { // else the broker deletes it after aloneLife
			_, err := ch.QueueDelete(s.aloneQueue(h), false, false, false)
			return err
		})
	}()
}
