package amqp

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// Inspect implements core.Inspector. AMQP reports only ready messages. Unacknowledged ones
// are counted by this driver's own sources or by the management API, and are otherwise
// unknown. An error may come with partial results.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (stats core.QueueStats, err error) {
	err = d.connected(ctx, b, "inspector", func(c *broker.Conn, t topology.Topology) (err error) {
		if stats.Ready, err = countReady(c, t, t.Queue); err != nil {
			return err
		}
		if stats.Dead, err = countReady(c, t, t.Dead); err != nil {
			return err
		}
		return d.fill(ctx, c, t, &stats)
	})
	return stats, err
}

// fill adds what AMQP does not tell, as far as somebody else does.
func (d *Driver) fill(ctx context.Context, c *broker.Conn, t topology.Topology, stats *core.QueueStats) error {
	inFlight, held, known := d.open.holdings(t.Queue)
	exchange := int64(0)
	switch {
	case d.management != nil:
		seen, err := d.countHidden(ctx, t)
		if err != nil {
			return err
		}
		// What it says is some seconds old, and ours may be one of several hosts.
		inFlight, held, exchange = max(inFlight, seen.inFlight), max(held, seen.held), seen.exchange
		stats.InFlight = &inFlight
	case known:
		stats.InFlight = &inFlight
	default:
		due, err := broker.QueueState(c, t.DelayQueue())
		if err != nil || due.Name == "" || due.Consumers > 0 { // whose host holds some
			return err
		}
	}
	if t.Delay == topology.DelayPlugin && d.management == nil {
		return nil // nobody tells what the exchange has
	}
	delayed := held + exchange
	for _, queue := range t.DelayQueues() {
		n, err := countReady(c, t, queue.Name)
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

// countReady is how many messages are ready in a queue; nil when there is no such queue.
func countReady(c *broker.Conn, t topology.Topology, queue string) (*int64, error) {
	q, err := broker.QueueState(c, queue)
	if err != nil {
		return nil, t.Explain(topology.KindQueue, queue, err)
	}
	if q.Name == "" {
		return nil, nil
	}
	n := int64(q.Messages)
	return &n, nil
}

// hiddenCounts are the counts that only the management API reports.
type hiddenCounts struct {
	inFlight int64 // unacknowledged in the job queue
	held     int64 // unacknowledged in the delay queues
	exchange int64 // in the plugin's exchange
}

func (d *Driver) countHidden(ctx context.Context, t topology.Topology) (hiddenCounts, error) {
	q, err := d.management.Queue(ctx, t.Queue)
	counts := hiddenCounts{inFlight: q.Unacknowledged}
	if err != nil {
		return counts, err
	}
	for _, o := range t.DelayQueues() {
		if q, err = d.management.Queue(ctx, o.Name); err != nil {
			return counts, err
		}
		counts.held += q.Unacknowledged
	}
	if t.Delay != topology.DelayPlugin {
		return counts, nil
	}
	exchange, err := d.management.Exchange(ctx, t.PluginExchange())
	counts.exchange = exchange.Delayed
	return counts, err
}
