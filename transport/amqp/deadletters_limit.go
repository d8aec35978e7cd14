package amqp

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// deliveryLimit is the dead-letter queue's x-delivery-limit, which each Visit counts against. 0
// disables the check.
type deliveryLimit int64

// check fails for an entry that one of the next visits could make the broker drop.
func (limit deliveryLimit) check(queue string, m *browse.Message, log *slog.Logger) error {
	count := deliveryLimit(message.Number(m.Headers["x-delivery-count"]))
	switch {
	case limit == 0 || count < limit/2:
		return nil
	case count < limit-limit/100:
		log.Warn("a dead letter has used half of its delivery limit: replay or purge it", "queue", queue, "looks", int64(count), "limit", int64(limit))
		return nil
	}
	return core.Setupf("a dead letter in queue %q has been read %d times, and the broker drops it after %d: move the messages to another queue and back, for example with a shovel", queue, count, limit)
}

// readable fails if reading the dead-letter queue could lose entries. queueType is empty
// if it is unknown.
func (l *deadLetters) readable(ctx context.Context, c *broker.Conn) (limit deliveryLimit, queueType string, err error) {
	reader := retention.Reader{Conn: c, Management: l.driver.management, Wait: retention.StatisticsLag}
	report, err := reader.Read(ctx, l.topology.DeadQueue())
	if err != nil {
		return 0, "", err
	}
	if l.driver.management != nil && report.PoliciesUnknown != nil {
		logPoliciesUnknown(l.binding, report.PoliciesUnknown)
	}
	s := report.Queues[0]
	n, limited := s.DeliveryLimit()
	switch {
	case s.Unknown != nil && acceptsLoss(l.binding):
		return 0, "", nil
	case s.Unknown != nil:
		return 0, "", core.SetupKeyf("accept", "reading queue %q counts against its x-delivery-limit, and %v; set the transport's management URL, or agree to the risk with accept: [retention]", s.Queue, s.Unknown)
	case s.Arguments["x-single-active-consumer"] == true:
		return 0, "", core.Setupf("queue %q has x-single-active-consumer, so dead letters cannot be read in order: use a dead-letter queue without it", s.Queue)
	case s.Arguments["auto_delete"] == true && !acceptsLoss(l.binding):
		return 0, "", core.Setupf("queue %q has auto_delete, so reading it would delete it: use a dead-letter queue without it", s.Queue)
	case s.Type() == "stream":
		return 0, "", core.Setupf("queue %q is a stream, from which nothing can be removed: use a quorum or classic dead-letter queue", s.Queue)
	case !limited:
		return 0, s.Type(), nil
	case n >= retention.MinDeliveryLimit:
		return deliveryLimit(n), s.Type(), nil
	case acceptsLoss(l.binding):
		l.binding.Logger.Warn("each read of these dead letters counts against the x-delivery-limit, at which the broker drops them", "queue", s.Queue, "limit", n)
		return 0, s.Type(), nil
	}
	why := fmt.Sprintf("x-delivery-limit is %d", n)
	if s.Arguments["x-delivery-limit"] == nil {
		why = fmt.Sprintf("without x-delivery-limit RabbitMQ's default is %d", n)
	}
	return 0, "", core.SetupKeyf("accept", "queue %q drops dead letters that are read too often (%s): use a dead-letter queue with x-delivery-limit: %d and no policy that lowers it, or agree to the loss with accept: [retention]", s.Queue, why, topology.DeliveryLimit)
}
