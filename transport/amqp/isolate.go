package amqp

import (
	"context"
	"crypto/rand"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// isCharged says whether a message is a suspect's charged copy, which must be alone.
func isCharged(h *consume.Delivery) bool {
	_, charged := h.Headers[message.HeaderCharged]
	return charged
}

// mark makes msg a charged copy that is known from any other.
func (s *source) mark(msg *amqp091.Publishing) {
	mark := rand.Text()
	if !s.unmarked.Load() {
		mark = alonePrefix + mark
	}
	msg.Headers[message.HeaderCharged] = mark
}

// Isolate implements core.Isolator: the charged job is published to the work queue,
// confirmed, and takes the place of the suspect, which is acked. It comes back as a
// delivery of its own; the consumer is cancelled before that is handed on, so that
// nothing is held beside it while it runs.
func (s *source) Isolate(ctx context.Context, d *core.Delivery, charged []byte) (*core.Delivery, error) {
	h := d.Native.(*consume.Delivery)
	msg := message.Copy(&h.Delivery, charged)
	s.mark(&msg)
	s.driver.pardons.CopyPublished(s.binding.Queue, &msg)
	answer := make(chan error, 1)
	s.move(h, s.back, "", s.topology.Queue, msg, func(err error) { answer <- err })
	select {
	case err := <-answer:
		return nil, err
	case <-ctx.Done():
		return nil, <-answer // the confirm has a time limit
	}
}
