package amqp

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// DeadLetters is the dead queue of one queue, to look at, replay and purge. Each
// call has a connection of its own. Only one visit of a dead queue runs at a time,
// whoever makes it: what one reader holds, no other sees. It is safe for concurrent
// use.
type DeadLetters struct {
	driver   *Driver
	binding  core.Binding
	topology topology.Topology

	confirmTimeout time.Duration
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadletter.Store  = (*DeadLetters)(nil)
)

// OpenDeadLetters opens the dead queue of b's queue; nothing is connected yet. One
// that does not exist is empty.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	return &DeadLetters{driver: d, binding: b, topology: newTopology(b, o), confirmTimeout: o.ConfirmTimeout}, nil
}

// Count returns how many there are, but for those that a visit holds.
func (l *DeadLetters) Count(ctx context.Context) (n int64, err error) {
	err = l.connected(ctx, func(c *broker.Conn) error {
		q, err := l.state(c)
		n = int64(q.Messages)
		return err
	})
	return n, err
}

// Visit shows what was ready when it began. It waits for a visit that is under way,
// at most readerPatience.
func (l *DeadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.connected(ctx, func(c *broker.Conn) error {
		q, err := l.alone(ctx, c)
		if err != nil || q.Name == "" {
			return err
		}
		limit, kind, err := l.readable(ctx, c)
		if err != nil || q.Messages == 0 {
			return err
		}
		r := &browse.Reader{
			Conn: c, Queue: l.topology.Dead, Name: nameOf(l.binding, "dead letters"),
			MaxWindow: browse.MaxWindow, Total: q.Messages, Quorum: kind != topology.Classic,
		}
		defer r.Close()
		err = l.pages(ctx, r, q.Messages, limit, visit)
		if err == deadletter.ErrEnough {
			err = nil
		}
		r.Close()
		browse.AwaitRequeue(ctx, c, l.topology.Dead, q.Messages-r.Removed)
		return err
	})
}

// pages shows n entries.
func (l *DeadLetters) pages(ctx context.Context, r *browse.Reader, n int, limit deliveryLimit, visit func(deadletter.Page) error) error {
	for left := n; left > 0; {
		messages, err := r.Next(ctx, left)
		if err != nil {
			return err
		}
		if len(messages) == 0 { // somebody took the others away
			q, err := l.state(r.Conn)
			if err != nil || q.Messages == 0 {
				return err
			}
			return fmt.Errorf("queue %q has %d more dead letters and does not hand them out: see which consumer or unsettled basic.get holds up the queue", l.topology.Dead, q.Messages)
		}
		left -= len(messages)
		page := &deadPage{reader: r, entries: make([]*deadletter.Entry, len(messages))}
		for i, g := range messages {
			if err := limit.check(l.topology.Dead, g, l.binding.Logger); err != nil {
				return err
			}
			page.entries[i] = l.entry(g)
		}
		if err := visit(page); err != nil {
			return err
		}
	}
	return nil
}

// connected runs call on a temporary connection.
func (l *DeadLetters) connected(ctx context.Context, call func(*broker.Conn) error) error {
	return l.driver.connected(ctx, l.binding, "dead letters", func(c *broker.Conn, _ topology.Topology) error { return call(c) })
}

// state is what the broker tells of the dead queue; zero when there is none.
func (l *DeadLetters) state(c *broker.Conn) (amqp091.Queue, error) {
	q, err := broker.QueueState(c, l.topology.Dead)
	if err != nil {
		err = l.topology.Explain(topology.KindQueue, l.topology.Dead, err)
	}
	return q, err
}

// readerPatience is how long a visit waits for the end of another one.
const readerPatience = 10 * time.Second

// alone makes this connection the only reader, and returns what is in the queue. The
// lock is an exclusive queue, which goes with its connection: exclusive consumers
// would be simpler, but quorum queues let several of them in.
func (l *DeadLetters) alone(ctx context.Context, c *broker.Conn) (q amqp091.Queue, err error) {
	lock, dead := l.topology.Dead+".reader", l.topology.Dead
	for until := time.Now().Add(readerPatience); ; {
		err = broker.OnChannel(c, func(ch *amqp091.Channel) error {
			_, err := ch.QueueDeclare(lock, false, false, true, false, amqp091.Table{"x-queue-type": string(QueueClassic)})
			return err
		})
		said, ok := errors.AsType[*amqp091.Error](err)
		switch {
		case ok && said.Code == amqp091.ResourceLocked:
			err = fmt.Errorf("another reader has the dead letters of queue %q: wait for the end of its dlq verb and try again", dead)
		case err != nil:
			return q, l.topology.Explain(topology.KindQueue, lock, err)
		default:
			if q, err = l.state(c); err != nil || q.Consumers == 0 {
				return q, err
			}
			err = fmt.Errorf("queue %q has a consumer, which takes the dead letters away: stop that first", dead)
		}
		if time.Now().After(until) {
			return q, err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return q, ctx.Err()
		}
	}
}
