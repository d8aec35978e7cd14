package amqp

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Inspect implements core.Inspector. AMQP itself tells how much is ready in a queue.
// What is in flight and what waits delayed is added from the sources that this driver
// has on the queue, or from the HTTP API where the driver knows its URL; else nobody
// tells, but for what waits delayed while no host holds any of it. An error may come with
// what is known beside it.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	var stats core.QueueStats
	o, err := d.optionsOf(b)
	if err != nil {
		return stats, err
	}
	t := newTopology(b, o)
	l, err := d.dialer.OpenLink(ctx, nameOf(b, "inspector"), func(*broker.Link) {})
	if err != nil {
		return stats, err
	}
	defer l.Close(ctx)
	c, err := l.Wait(ctx)
	if err != nil {
		return stats, err
	}
	if stats.Ready, err = t.count(c, t.queue); err != nil {
		return stats, err
	}
	if stats.Dead, err = t.count(c, t.dead); err != nil {
		return stats, err
	}
	return stats, d.fill(ctx, c, t, &stats)
}

// fill adds what AMQP does not tell, as far as somebody else does.
func (d *Driver) fill(ctx context.Context, c *broker.Conn, t topology, stats *core.QueueStats) error {
	inFlight, held, known := d.open.holdings(t.queue)
	exchange := int64(0)
	switch {
	case d.management != nil:
		seen, err := d.management.look(ctx, t)
		if err != nil {
			return err
		}
		// What it says is some seconds old, and ours may be one of several hosts.
		inFlight, held, exchange = max(inFlight, seen.inFlight), max(held, seen.held), seen.exchange
		stats.InFlight = &inFlight
	case known:
		stats.InFlight = &inFlight
	default:
		due, err := broker.QueueState(c, t.dueStore())
		if err != nil || due.Name == "" || due.Consumers > 0 { // whose host holds some
			return err
		}
	}
	if t.options.Delay == DelayPlugin && d.management == nil {
		return nil // nobody tells what the exchange has
	}
	delayed := held + exchange
	for _, queue := range t.delayQueues() {
		n, err := t.count(c, queue)
		if err != nil {
			return err
		}
		if n != nil { // else nothing can wait there
			delayed += *n
		}
	}
	stats.Delayed = &delayed
	return nil
}

// delayQueues are the queues where jobs wait until they are due.
func (t topology) delayQueues() []string {
	switch t.options.Delay {
	case DelayTTL:
		return []string{t.options.DelayQueue}
	case DelayPlugin:
		return []string{t.dueStore()} // and most of them in the exchange
	}
	ladder, _ := t.options.ladder() // check has refused what is none
	queues := []string{t.dueStore()}
	for _, step := range ladder.Steps() {
		queues = append(queues, t.tierQueue(step))
	}
	return queues
}

// count is how many messages are ready in a queue; nil when there is no such queue.
func (t topology) count(c *broker.Conn, queue string) (*int64, error) {
	q, err := broker.QueueState(c, queue)
	if err != nil {
		return nil, t.sort("queue", queue, err)
	}
	if q.Name == "" {
		return nil, nil
	}
	n := int64(q.Messages)
	return &n, nil
}
