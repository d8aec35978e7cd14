package amqp

import (
	"context"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// A redelivered isolated job may have crashed its worker, or may only have been prefetched when
// something else did. To tell these apart, the worker declares an empty marker queue just before
// the run and deletes it after the settlement. A crash counts only if the marker exists.

const (
	// markerPrefix starts the token of a job that uses a marker. The marker is named QUEUE.TOKEN.
	markerPrefix = "alone."
	// markerTTL is the x-expires of a marker, in case no worker deletes it.
	markerTTL = 7 * 24 * time.Hour
)

var _ core.AloneMarker = (*source)(nil)

// markerQueue returns the name of an isolated job's marker, or "" if the job uses none.
func (s *source) markerQueue(h *consume.Delivery) string {
	if token, _ := h.Headers[message.HeaderIsolated].(string); strings.HasPrefix(token, markerPrefix) && len(s.topology.Prefix)+len(token) < message.MaxShortString {
		return s.topology.Prefix + "." + token
	}
	return ""
}

// MarkAlone implements core.AloneMarker.
func (s *source) MarkAlone(ctx context.Context, d *core.Delivery) error {
	h := d.Native.(*consume.Delivery)
	if err := s.lockIsolation(ctx, h); err != nil {
		return err
	}
	queue := s.markerQueue(h)
	if queue == "" {
		return nil
	}
	declare := broker.DeclareQueue(queue, amqp091.Table{"x-queue-type": string(QueueClassic), "x-expires": markerTTL.Milliseconds()})
	result := make(chan error, 1)
	go func() { result <- broker.OnChannel(h.Session.Conn, declare) }()
	err := awaitIsolation(ctx, result)
	switch {
	case err == nil:
		h.HasMarker = true
		return nil
	case h.Session.Stale():
		return core.ErrStale
	case broker.Code(err) == amqp091.AccessRefused:
		s.noMarkers.Store(true)
		s.log.Warn("cannot declare marker queues, so a prefetched suspected poison job may be blamed for a crash: grant the configure permission on such queue names", "queue", queue)
	}
	return err
}

// lockIsolation acquires the driver's isolation lock until h is settled or stale, and at most for
// consume.IsolationTime. With ordering: queue no other job is prefetched, so the lock is not needed.
func (s *source) lockIsolation(ctx context.Context, h *consume.Delivery) error {
	if h.Settled == nil {
		return nil
	}
	select {
	case s.driver.isolationLock <- struct{}{}:
	case <-h.Session.Lost:
		return core.ErrStale
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	go func() {
		select {
		case <-h.Settled:
		case <-time.After(consume.IsolationTime):
		case <-h.Session.Lost:
		}
		<-s.driver.isolationLock
	}()
	return nil
}

// wasRunning reports whether a redelivered isolated job may have started.
func (s *source) wasRunning(h *consume.Delivery) bool {
	queue := s.markerQueue(h)
	if queue == "" {
		return true
	}
	err := broker.OnChannel(h.Session.Conn, broker.CheckQueue(queue))
	h.HasMarker = err == nil
	return !broker.IsNotFound(err)
}

// crashCount estimates how many workers crashed while holding h. For an isolated job it is zero
// unless the job had started.
func (s *source) crashCount(h *consume.Delivery) core.Count {
	found := s.driver.redeliveries.Crashes(s.binding.Queue, &h.Delivery)
	if found.N == 0 || !isIsolated(h) {
		return found
	}
	if !h.MarkerChecked {
		h.WasRunning = s.wasRunning(h)
		h.MarkerChecked = true
	}
	if !h.WasRunning {
		return core.Count{}
	}
	return found
}

// deleteMarker deletes the marker of a settled job in the background.
func (s *source) deleteMarker(h *consume.Delivery) {
	if !h.HasMarker {
		return
	}
	s.settling.Add(1)
	go func() {
		defer s.settling.Add(-1)
		// If the deletion fails, the marker expires after markerTTL.
		_ = broker.OnChannel(h.Session.Conn, func(ch *amqp091.Channel) error {
			_, err := ch.QueueDelete(s.markerQueue(h), false, false, false)
			return err
		})
	}()
}
