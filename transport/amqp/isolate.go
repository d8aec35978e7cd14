package amqp

import (
	"context"
	"crypto/rand"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// isIsolated reports whether h is the copy of a suspected poison job, which must run alone.
func isIsolated(h *consume.Delivery) bool {
	_, isolated := h.Headers[message.HeaderIsolated]
	return isolated
}

// markIsolated gives msg a unique isolation token and registers it with the redelivery tracker.
// The token's prefix says whether the job uses a marker queue; see markerPrefix.
func (s *source) markIsolated(msg *amqp091.Publishing) {
	token := rand.Text()
	if !s.noMarkers.Load() {
		token = markerPrefix + token
	}
	msg.Headers[message.HeaderIsolated] = token
	s.driver.redeliveries.CopyPublished(s.binding.Queue, msg)
}

// Isolate implements core.Isolator. It replaces a suspected poison job with a copy whose crash
// count is already raised: it publishes the copy, waits for the confirm and acks the original.
// When the copy arrives, its consumer is cancelled, so that no other job is prefetched while it
// runs.
func (s *source) Isolate(ctx context.Context, d *core.Delivery, isolated []byte) (*core.Delivery, error) {
	h := d.Native.(*consume.Delivery)
	msg := message.Copy(&h.Delivery, isolated)
	s.markIsolated(&msg)
	result := make(chan error, 1)
	s.move(h, s.toJobQueue, "", s.topology.Jobs(), msg, func(err error) { result <- err })
	return nil, awaitIsolation(ctx, result)
}

// awaitIsolation waits for a step of an isolation. A stalled broker holds up a shutdown only for
// broker.CallTimeout, after which the delivery is left to Close.
func awaitIsolation(ctx context.Context, result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(broker.CallTimeout):
		return core.ErrStale
	}
}
