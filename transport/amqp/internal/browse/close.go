package browse

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Close requeues the remaining messages, oldest first. It may take and requeue up to two
// more, because it starts consumers to flush the acks (see open).
func (r *Reader) Close() {
	if len(r.sessions) == 0 {
		return
	}
	for r.Quorum && r.redelivered && r.entries < r.Total {
		if messages, err := r.Next(context.Background(), r.Total-r.entries); err != nil || len(messages) == 0 {
			break
		}
	}
	one := func() error {
		r.channelFull = false // makes open stay on the last channel
		return r.open(1)
	}
	// An error means that the session has ended, which requeues everything.
	if len(r.sessions) > 1 {
		if r.stopConsuming() == nil && one() == nil {
			_ = r.stopConsuming()
		}
	} else if r.Removed > 0 && one() == nil {
		_ = one()
	}
	for i, s := range r.sessions {
		if i == len(r.sessions)-1 {
			s.Close()
			break
		}
		before, err := broker.QueueState(r.Conn, r.Queue)
		for errors.Is(err, broker.ErrQueueBusy) {
			before, err = broker.QueueState(r.Conn, r.Queue)
		}
		back := before.Messages + s.Unsettled()
		s.Close()
		if err == nil {
			AwaitRequeue(context.Background(), r.Conn, r.Queue, back)
		}
	}
	r.sessions = nil
}

// stopConsuming cancels the last channel's consumer, which would otherwise receive the
// messages that earlier channels requeue. It first reads the deliveries in transit (see
// Next).
func (r *Reader) stopConsuming() error {
	for w := r.window; w != nil && w.held < w.size; {
		messages, err := r.gather(context.Background(), w.size, pageIdleTimeout)
		if err != nil {
			return err
		}
		if len(messages) == 0 {
			break
		}
	}
	return r.cancel()
}

// requeueIdleTimeout is how long AwaitRequeue waits without progress.
const requeueIdleTimeout = 3 * time.Second

// AwaitRequeue waits until the queue has want messages or stops growing, so that the next
// reader sees them all. Requeueing a million messages takes minutes.
func AwaitRequeue(ctx context.Context, c *broker.Conn, queue string, want int) {
	limit, pause := 0, 5*time.Millisecond
	for until := time.Now().Add(requeueIdleTimeout); time.Now().Before(until); {
		q, err := broker.QueueState(c, queue)
		busy := errors.Is(err, broker.ErrQueueBusy)
		cannotTell := err != nil && !busy
		areAllBack := err == nil && q.Messages >= want
		if cannotTell || areAllBack {
			return
		}
		if busy || q.Messages > limit {
			limit, until = q.Messages, time.Now().Add(requeueIdleTimeout)
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
		pause = min(2*pause, 250*time.Millisecond)
	}
}
