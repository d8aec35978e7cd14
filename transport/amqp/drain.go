package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

var _ transport.Drainer = (*Driver)(nil)

const (
	drainBatch = 500
	drainRound = 20 * drainBatch // jobs per browse.Reader, which keeps its channels open
)

// Drain implements transport.Drainer, for the move command. It passes the ready and delayed jobs of b to store in
// batches, and removes the jobs that store has saved. It stops after limit jobs; 0 means no limit.
//
// It cannot take jobs that a worker holds, or that wait in the exchange of RabbitMQ's delayed message plugin or in
// amqp.delay_queue. It logs a warning for those.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	return d.connected(ctx, b, "move", func(c *broker.Conn, t topology.Topology) error {
		if err := t.CheckOwnership(c); err != nil {
			return err
		}
		warnOfUnreachableJobs(c, t, b.Logger)
		queues := t.ReadyQueues()
		// Jobs move from longer waits to shorter ones, so the queues are read in that order.
		for _, o := range slices.Backward(t.DelayQueues()) {
			if !o.External { // An external queue is the user's own amqp.delay_queue.
				queues = append(queues, o.Name)
			}
		}
		// A delayed-retry policy can hide messages from readers. Drain moves the others first, and then reports that.
		var hiddenErr error
		for _, queue := range queues {
			hiddenErr = errors.Join(hiddenErr, d.checkNoneHidden(ctx, c, b, queue))
		}
		m := drainer{conn: c, binding: b, name: nameOf(b, "move"), left: cmp.Or(limit, math.MaxInt), store: store}
		// Jobs can become due or arrive during a pass, so repeat until a pass moves no job.
		for leftBeforePass := 0; m.left != leftBeforePass; {
			leftBeforePass = m.left
			for _, queue := range queues {
				if err := m.drain(ctx, queue); err != nil {
					return err
				}
			}
		}
		if m.left == 0 { // The limit is reached, so hidden messages do not matter.
			return nil
		}
		return hiddenErr
	})
}

// warnOfUnreachableJobs logs a warning for each kind of job that Drain may have to leave behind.
func warnOfUnreachableJobs(c *broker.Conn, t topology.Topology, log *slog.Logger) {
	if t.Delay != topology.DelayTiers {
		log.Warn("with this amqp.delay, delayed jobs cannot be read: move again when they are due", "queue", t.Queue, "delay", t.Delay)
	}
	// Workers consume the delay queue to forward its jobs when they are due, so a consumer there is a running worker.
	if q, err := broker.QueueState(c, t.DelayQueue()); err == nil && q.Consumers > 0 {
		log.Warn("running workers keep the jobs that they hold: stop them to include those jobs", "queue", t.Queue)
	}
}

// drainer is the state of one Drain.
type drainer struct {
	conn    *broker.Conn
	binding core.Binding
	name    string
	// left is how many more jobs the limit allows.
	left  int
	store func([]transport.StoredJob) error
}

// drain empties one queue, in rounds. It fails if a round moves nothing although the queue still counts jobs.
func (m *drainer) drain(ctx context.Context, queue string) error {
	for stalled := false; m.left > 0; {
		q, err := broker.QueueState(m.conn, queue)
		switch {
		case err != nil:
			return fmt.Errorf("read queue %q: %w", queue, broker.Cause(err))
		case q.Messages == 0:
			return nil
		case stalled:
			return fmt.Errorf("queue %q has %d jobs but delivers none: stop its other consumers", queue, q.Messages)
		}
		r := &browse.Reader{Conn: m.conn, Queue: queue, Name: m.name, MaxWindow: drainBatch}
		err = m.round(ctx, r, min(q.Messages, m.left, drainRound))
		r.Close()
		if err != nil {
			return err
		}
		m.left = m.left - r.Removed
		stalled = r.Removed == 0
		if q.Consumers == 0 {
			// Close requeues the jobs that were read but not removed. If jobs remain, wait until one is back.
			// Otherwise the next count could be 0 and end the drain early.
			browse.AwaitRequeue(ctx, m.conn, queue, min(q.Messages-r.Removed, 1))
		}
	}
	return nil
}

// round moves up to n jobs.
func (m *drainer) round(ctx context.Context, r *browse.Reader, n int) error {
	for r.Removed < n {
		page, err := r.Next(ctx, n-r.Removed)
		if err != nil || len(page) == 0 {
			return err
		}
		jobs := slicex.Map(page, func(held *browse.Message) transport.StoredJob {
			return storedJob(m.binding, r.Queue, &held.Delivery.Delivery)
		})
		storeErr := m.store(jobs)
		// store may have saved only some of the jobs. Remove exactly those.
		saved := brokerops.StoredOf(page, storeErr)
		_, err = r.Remove(saved)
		if storeErr != nil || err != nil {
			return errors.Join(storeErr, err)
		}
	}
	return nil
}

// storedJob returns a message of one of b's queues as a worker would receive it.
func storedJob(b core.Binding, queue string, m *amqp091.Delivery) transport.StoredJob {
	// Prepare the headers of another program's message as a worker does on arrival.
	const countsRedeliveries = true
	noteArrival(b, queue, m, countsRedeliveries)
	d := message.Read(m, b.Queue, b.Content)
	return transport.StoredJob{
		Body: d.Body, ID: d.ID, Due: message.Due(m), Returned: redelivery.MayHaveRun(m), Headers: d.Headers,
		Route: d.Route, Timestamp: d.Timestamp, Properties: d.Properties, Foreign: d.Foreign,
	}
}
