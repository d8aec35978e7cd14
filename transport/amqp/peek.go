package amqp

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

var _ transport.Peeker = (*Driver)(nil)

// Peek implements transport.Peeker. Other programs' messages come before the process's own jobs.
//
// AMQP cannot browse, so Peek receives the messages and requeues them. A worker may therefore run
// them alone once, which counts no crash. Peek refuses a queue that could lose or reorder jobs.
func (d *Driver) Peek(ctx context.Context, b core.Binding, limit int) (jobs []transport.StoredJob, err error) {
	if b.Ordering == core.OrderingQueue {
		return nil, core.SetupKeyf("ordering", "process %s: peek redelivers jobs on RabbitMQ, which could change the order that ordering: queue promises", b.Process)
	}
	err = d.connected(ctx, b, "peek", func(c *broker.Conn, t topology.Topology) error {
		if err := t.CheckOwnership(c); err != nil {
			return err
		}
		p := peeker{driver: d, binding: b, conn: c, topology: t}
		for _, queue := range t.ReadyObjects() {
			more, err := p.peek(ctx, queue, limit-len(jobs))
			if err != nil {
				return err
			}
			jobs = append(jobs, more...)
		}
		return nil
	})
	return jobs, err
}

// peeker is the state of one Peek.
type peeker struct {
	driver   *Driver
	binding  core.Binding
	conn     *broker.Conn
	topology topology.Topology
}

// peek returns the first messages of one queue.
func (p peeker) peek(ctx context.Context, queue topology.Object, limit int) ([]transport.StoredJob, error) {
	q, err := broker.QueueState(p.conn, queue.Name)
	if err != nil {
		return nil, fmt.Errorf("read queue %q: %w", queue.Name, broker.Cause(err))
	}
	if q.Name == "" && queue.Name == p.topology.Queue {
		return nil, core.Setupf("process %s: queue %q does not exist yet, so it collects no messages: create it with consumer topology apply", p.binding.Process, queue.Name)
	}
	limit = min(limit, q.Messages)
	if limit <= 0 {
		return nil, nil
	}
	reader := retention.Reader{Conn: p.conn, Management: p.driver.management, Wait: retention.StatisticsLag}
	report, err := reader.Read(ctx, queue)
	if err != nil {
		return nil, err
	}
	settings := report.Queues[0]
	if why := whyNotPeek(settings); why != "" {
		return nil, core.Setupf("process %s: peek redelivers messages on RabbitMQ, and queue %q %s", p.binding.Process, queue.Name, why)
	}
	quorum := settings.Type() == topology.Quorum
	if quorum && report.PoliciesUnknown != nil {
		p.binding.Logger.Warn("each peek counts against a delivery-limit policy, if the queue has one", "queue", queue.Name, "error", report.PoliciesUnknown)
	}
	r := &browse.Reader{
		Conn: p.conn, Queue: queue.Name, Name: nameOf(p.binding, "peek"),
		MaxWindow: min(limit, browse.MaxWindow), Total: q.Messages, Quorum: quorum,
	}
	jobs, err := p.read(ctx, r, limit, settings)
	r.Close()
	if q.Consumers == 0 {
		browse.AwaitRequeue(ctx, p.conn, queue.Name, q.Messages)
	}
	return jobs, err
}

// whyNotPeek completes a sentence about a queue that must not be read, or returns "".
func whyNotPeek(s retention.Settings) string {
	limit, limited := s.DeliveryLimit()
	switch {
	case s.Unknown != nil:
		return fmt.Sprintf("may drop them, since %v: set the transport's management URL", s.Unknown)
	case s.Type() == "stream":
		return "is a stream"
	case s.Arguments["auto_delete"] == true:
		return "has auto_delete, so reading it could delete it"
	case s.Arguments["x-single-active-consumer"] == true:
		return "has x-single-active-consumer, so only one client can read it"
	case s.DelaysReturns():
		return "has x-delayed-retry-type, so reading it would delay them"
	case limited && limit < retention.MinDeliveryLimit:
		return fmt.Sprintf("drops a message after %d redeliveries: raise its delivery limit to at least %d", limit, retention.MinDeliveryLimit)
	}
	return ""
}

// read returns up to n messages. It stops early if workers take the rest.
func (p peeker) read(ctx context.Context, r *browse.Reader, n int, settings retention.Settings) (jobs []transport.StoredJob, err error) {
	limit, limited := settings.DeliveryLimit()
	for len(jobs) < n {
		page, err := r.Next(ctx, n-len(jobs))
		if err != nil || len(page) == 0 {
			return jobs, err
		}
		for _, held := range page {
			m := &held.Delivery.Delivery
			jobs = append(jobs, storedJob(p.binding, r.Queue, m))
			if limited && int64(message.Number(m.Headers["x-delivery-count"])) >= limit/2 {
				return nil, core.Setupf("a message in queue %q has used half of its delivery limit of %d: let a worker consume it before the next peek", r.Queue, limit)
			}
		}
	}
	return jobs, nil
}
