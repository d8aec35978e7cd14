package amqp

import (
	"cmp"
	"context"
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// deadLetters reads, replays and purges a dead-letter queue. Each Visit opens its own connection.
// Only one Visit runs at a time across all processes, because a reader's unacknowledged messages
// are invisible to others. It is safe for concurrent use.
type deadLetters struct {
	driver   *Driver
	binding  core.Binding
	topology topology.Topology

	confirmTimeout time.Duration
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadletter.Store  = (*deadLetters)(nil)
)

// OpenDeadLetters returns the dead-letter store of b's queue without connecting. A missing queue
// counts as empty.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	return &deadLetters{driver: d, binding: b, topology: newTopology(b, o), confirmTimeout: o.ConfirmTimeout}, nil
}

// Count returns the number of dead letters, excluding those that a Visit holds.
func (l *deadLetters) Count(ctx context.Context) (n int64, err error) {
	err = l.driver.calls.Do(ctx, nameOf(l.binding, "dead letters"), func(c *broker.Conn) error {
		q, err := l.state(c)
		n = int64(q.Messages)
		return err
	})
	return n, err
}

// Visit reads the messages that are ready when it starts. It waits up to 10 seconds for another
// Visit to finish. If the broker holds some back, it reads the others and then fails.
func (l *deadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	if l.isCertainlyEmpty(ctx) {
		return nil
	}
	return l.driver.dialer.Do(ctx, nameOf(l.binding, "dead letters"), func(c *broker.Conn) error {
		if err := l.topology.CheckOwnership(c); err != nil {
			return err
		}
		q, err := l.lock(ctx, c)
		if err != nil || q.Name == "" {
			return err
		}
		limit, kind, err := l.readable(ctx, c)
		if err != nil {
			return err
		}
		incomplete := l.driver.checkNoneHidden(ctx, c, l.binding, l.topology.Dead)
		// Hidden messages may have returned during that check.
		q, err = l.state(c)
		if err != nil || q.Messages == 0 {
			return cmp.Or(err, incomplete)
		}
		r := &browse.Reader{
			Conn: c, Queue: l.topology.Dead, Name: nameOf(l.binding, "dead letters"),
			MaxWindow: browse.MaxWindow, Total: q.Messages, Quorum: kind != topology.Classic,
		}
		defer r.Close()
		err = l.pages(ctx, r, q.Messages, limit, visit)
		err = cmp.Or(err, incomplete)
		if err == deadletter.ErrEnough {
			err = nil
		}
		r.Close()
		browse.AwaitRequeue(ctx, c, l.topology.Dead, q.Messages-r.Removed)
		return err
	})
}

// isCertainlyEmpty saves a Visit its own connection. The count lacks the messages that another reader
// holds, so it is read under the readers' lock.
func (l *deadLetters) isCertainlyEmpty(ctx context.Context) (empty bool) {
	lock := l.lockName()
	// The broker's lock belongs to a connection, so it does not exclude others on the shared one.
	if _, busy := l.driver.readerLocks.LoadOrStore(lock, true); busy {
		return false
	}
	defer l.driver.readerLocks.Delete(lock)
	err := l.driver.calls.Do(ctx, nameOf(l.binding, "dead letters"), func(c *broker.Conn) error {
		if err := broker.OnChannel(c, broker.LockQueue(lock)); err != nil {
			return err
		}
		incomplete := l.driver.checkNoneHidden(ctx, c, l.binding, l.topology.Dead)
		q, err := l.state(c)
		empty = incomplete == nil && q.Messages == 0 && q.Consumers == 0
		if empty && err == nil && q.Name != "" {
			// A stream's count lags, so a stream may only look empty. readable refuses it.
			_, _, err = l.readable(ctx, c)
		}
		if broker.OnChannel(c, broker.UnlockQueue(lock)) != nil {
			c.Kill() // closing the connection frees the lock
		}
		return err
	})
	return empty && err == nil
}

func (l *deadLetters) lockName() string { return l.topology.Dead + ".reader" }

// pages passes n entries to visit.
func (l *deadLetters) pages(ctx context.Context, r *browse.Reader, n int, limit deliveryLimit, visit func(deadletter.Page) error) error {
	for left := n; left > 0; {
		messages, err := r.Next(ctx, left)
		if err != nil {
			return err
		}
		if len(messages) == 0 { // another client may have removed the rest
			q, err := l.state(r.Conn)
			if err != nil || q.Messages == 0 {
				return err
			}
			return fmt.Errorf("queue %q has %d more dead letters but delivers none: look for another consumer or an unacknowledged basic.get", l.topology.Dead, q.Messages)
		}
		left -= len(messages)
		page := &deadPage{reader: r, entries: make([]*deadletter.Entry, len(messages))}
		for i, m := range messages {
			if err := limit.check(l.topology.Dead, m, l.binding.Logger); err != nil {
				return err
			}
			page.entries[i] = l.entry(m)
		}
		if err := visit(page); err != nil {
			return err
		}
	}
	return nil
}

// state returns the dead-letter queue's counts, or the zero value if it does not exist.
func (l *deadLetters) state(c *broker.Conn) (amqp091.Queue, error) {
	q, err := broker.QueueState(c, l.topology.Dead)
	if err != nil {
		err = l.topology.Explain(topology.KindQueue, l.topology.Dead, err)
	}
	return q, err
}

// lockTimeout is how long Visit waits for another reader.
const lockTimeout = 10 * time.Second

// lock makes c the only reader and returns the queue's counts. The lock is an exclusive queue,
// which the broker deletes with its connection. An exclusive consumer would be simpler, but
// quorum queues admit several.
func (l *deadLetters) lock(ctx context.Context, c *broker.Conn) (q amqp091.Queue, err error) {
	lock, dead := l.lockName(), l.topology.Dead
	for until := time.Now().Add(lockTimeout); ; {
		err = broker.OnChannel(c, broker.LockQueue(lock))
		switch {
		case broker.Code(err) == amqp091.ResourceLocked:
			err = fmt.Errorf("another reader has locked the dead letters of queue %q: try again when its dlq command has finished", dead)
		case err != nil:
			return q, l.topology.Explain(topology.KindQueue, lock, err)
		default:
			q, err = l.state(c)
			if err != nil || q.Consumers == 0 {
				return q, err
			}
			err = fmt.Errorf("queue %q has a consumer that removes the dead letters: stop it first", dead)
		}
		if time.Now().After(until) {
			return q, err
		}
		if !wait.Sleep(ctx, 50*time.Millisecond) {
			return q, ctx.Err()
		}
	}
}

// deadPage is a page of a dead-letter queue, oldest first. An entry's Native is its
// *browse.Message.
type deadPage struct {
	reader  *browse.Reader
	entries []*deadletter.Entry
}

func (p *deadPage) Entries() []*deadletter.Entry { return p.entries }

// Remove acks the entries. It ignores cancellation, which would hide the outcome.
func (p *deadPage) Remove(_ context.Context, entries []*deadletter.Entry) (int, error) {
	messages := slicex.Map(entries, func(e *deadletter.Entry) *browse.Message { return e.Native.(*browse.Message) })
	return p.reader.Remove(messages)
}
