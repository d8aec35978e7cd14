package amqp

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// Inspect implements core.Inspector. AMQP reports only ready messages. Unacknowledged ones
// are counted by this driver's own sources or by the management API, and are otherwise
// unknown. An error may come with partial results.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (stats core.QueueStats, err error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return stats, err
	}
	t := newTopology(b, o)
	err = d.calls.Do(ctx, nameOf(b, "inspector"), func(c *broker.Conn) (err error) {
		stats, err = d.count(ctx, c, t)
		return err
	})
	return stats, err
}

func (d *Driver) count(ctx context.Context, c *broker.Conn, t topology.Topology) (stats core.QueueStats, err error) {
	stats.Ready, err = countReady(c, t, t.ReadyQueues()...)
	if err != nil {
		return stats, err
	}
	stats.Dead, err = countReady(c, t, t.Dead)
	if err != nil {
		return stats, err
	}
	err = d.countPending(ctx, c, t, &stats)
	return stats, err
}

// countPending sets the in-flight and delayed counts, if they can be determined.
func (d *Driver) countPending(ctx context.Context, c *broker.Conn, t topology.Topology, stats *core.QueueStats) error {
	inFlight, held, known := d.countLocal(t.Queue)
	exchange := int64(0)
	switch {
	case d.management != nil:
		seen, err := d.countHidden(ctx, t)
		if err != nil {
			return err
		}
		// The API lags by seconds, and the local counts omit other hosts.
		inFlight, held, exchange = max(inFlight, seen.inFlight), max(held, seen.held), seen.inPluginExchange
		stats.InFlight = &inFlight
	case known:
		stats.InFlight = &inFlight
		stats.InFlightIsLocal = true
	default:
		due, err := broker.QueueState(c, t.DelayQueue())
		if err != nil || due.Name == "" || due.Consumers > 0 { // another host holds an unknown number
			return err
		}
	}
	if t.Delay == topology.DelayPlugin && d.management == nil {
		// Only the management API counts the messages in the plugin's exchange.
		return nil
	}
	delayed := held + exchange
	for _, queue := range t.DelayQueues() {
		n, err := countReady(c, t, queue.Name)
		if err != nil {
			return err
		}
		if n != nil {
			delayed += *n
		}
	}
	if delayed == 0 && d.management == nil && known {
		due, err := broker.QueueState(c, t.DelayQueue())
		if err != nil || due.Consumers > d.localDelayConsumers(t.Queue) { // another host may hold some
			return err
		}
	}
	stats.Delayed = &delayed
	return nil
}

// localDelayConsumers counts this driver's subscriptions to the delay queue of a queue.
func (d *Driver) localDelayConsumers(queue string) (n int) {
	for key := range d.sources.Range {
		s := key.(*source)
		if s.binding.Queue == queue {
			n += s.delays.Channels()
		}
	}
	return n
}

// countReady returns the number of ready messages, or nil if none of the queues exists.
func countReady(c *broker.Conn, t topology.Topology, queues ...string) (*int64, error) {
	var total *int64
	for _, queue := range queues {
		q, err := broker.QueueState(c, queue)
		if err != nil {
			return nil, t.Explain(topology.KindQueue, queue, err)
		}
		if q.Name != "" {
			total = cmp.Or(total, new(int64))
			*total += int64(q.Messages)
		}
	}
	return total, nil
}

// hiddenCounts are the counts that only the management API reports.
type hiddenCounts struct {
	// inFlight counts the unacknowledged messages of the ready queues.
	inFlight int64
	// held counts the unacknowledged messages of the delay queues.
	held             int64
	inPluginExchange int64
}

func (d *Driver) countHidden(ctx context.Context, t topology.Topology) (hiddenCounts, error) {
	var counts hiddenCounts
	for _, queue := range t.ReadyQueues() {
		q, err := d.management.Queue(ctx, queue)
		if err != nil {
			return counts, err
		}
		counts.inFlight += q.Unacknowledged
	}
	for _, o := range t.DelayQueues() {
		q, err := d.management.Queue(ctx, o.Name)
		if err != nil {
			return counts, err
		}
		counts.held += q.Unacknowledged
	}
	if t.Delay != topology.DelayPlugin {
		return counts, nil
	}
	exchange, err := d.management.Exchange(ctx, t.PluginExchange())
	counts.inPluginExchange = exchange.Delayed
	return counts, err
}

// countLocal counts the unacknowledged jobs that this driver's sources hold: running or
// prefetched, and waiting for their due time. found is false if the queue has no source here.
func (d *Driver) countLocal(queue string) (inFlight, delayed int64, found bool) {
	for key := range d.sources.Range {
		if s := key.(*source); s.binding.Queue == queue {
			s.mu.Lock()
			inFlight += int64(len(s.inFlight) + len(s.buffer))
			s.mu.Unlock()
			delayed, found = delayed+int64(s.delays.Len()), true
		}
	}
	return inFlight, delayed, found
}
