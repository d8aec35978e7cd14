// Package browse reads a queue without changing its order and removes selected messages.
package browse

import (
	"context"
	"fmt"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
)

// Reader returns the messages of a queue, oldest first, and leaves them unacknowledged.
// Close requeues them in their original order. It is not safe for concurrent use.
//
// The method follows the behaviour measured on RabbitMQ 3.10.8 and 4.0.5. Closing a channel
// requeues in order; a nack does not on 3.10 quorum queues. A channel requeues consumer by
// consumer, sorted by tag if it has at most 32 consumers. The broker may finish closing a
// channel after it has replied, so Close waits for each channel's messages before it closes
// the next.
//
// A quorum queue puts requeued messages behind earlier requeued ones and ahead of the rest.
// A reader that holds a redelivered message must therefore read on to the first fresh
// message before it closes.
//
// The broker scans a channel's unacknowledged messages for each ack, so the reader changes
// channels sooner once it removes messages. If the connection is lost, the channels requeue
// in any order.
//
// Each consumer has a prefetch window, which bounds the library's memory. A full window is
// replaced by a new consumer.
type Reader struct {
	Conn      *broker.Conn
	Queue     string
	Name      string // consumer name shown by the broker
	MaxWindow int    // largest prefetch of one consumer
	Total     int    // queue length when reading began
	Quorum    bool   // the queue may be a quorum queue

	sessions []*consume.Session // oldest first; the last one is active
	// consumers counts the consumers that were started on the last session.
	consumers   int
	channelFull bool // the last session has its last consumer
	// window belongs to the active consumer. It is nil while there is none.
	window      *window
	Removed     int  // number of messages removed
	redelivered bool // the last message was a redelivery

	// nextSize sizes the next window from the messages and bytes read so far, and from the last window.
	entries, bytes int
	lastWindowSize int
}

// window is one consumer's prefetch window.
type window struct {
	deliveries <-chan amqp091.Delivery
	size, held int
}

// Message is a message held by a Reader.
type Message struct {
	*consume.Delivery
	window  *window
	removed bool
}

// Limits of windows and pages. A window may grow to maxWindowBytes if a long queue would
// otherwise need too many consumers.
const (
	firstWindow = 8
	// growth limits the factor from one window to the next, because later messages may be larger.
	growth         = 8
	windowBytes    = 8 << 20
	maxWindowBytes = 32 << 20
	entryBytes     = 2 << 10 // memory per message besides its body
	MaxWindow      = 65535
	maxConsumers   = 24
	maxScattered   = 2048 // messages per channel once some were removed
	pageEntries    = 1000
	pageBytes      = 4 << 20
)

// Time limits for the next delivery. A short silence ends a page, a long one the read.
const (
	pageIdleTimeout = 100 * time.Millisecond
	readTimeout     = broker.CallTimeout
)

// Next returns a page of at most left messages, or none if no more arrive. It cancels the
// consumer exactly when its window is full. Any earlier, a 3.10 quorum queue would move the
// deliveries in transit to its tail. Any later, removals would let more in.
func (r *Reader) Next(ctx context.Context, left int) ([]*Message, error) {
	if r.window == nil {
		if err := r.open(left); err != nil {
			return nil, err
		}
	}
	messages, err := r.gather(ctx, min(left, pageEntries), readTimeout)
	if err == nil && r.window.held == r.window.size {
		err = r.cancel()
	}
	return messages, err
}

func (r *Reader) cancel() error {
	if r.window == nil {
		return nil
	}
	r.window = nil
	if err := r.session().Cancel(); err != nil {
		return fmt.Errorf("cancel the consumer of %s: %w", r.Queue, broker.Cause(err))
	}
	return nil
}

func (r *Reader) session() *consume.Session { return r.sessions[len(r.sessions)-1] }

// open starts the next consumer. A channel's last consumer has a prefetch of 1 and serves
// to flush acks: a quorum queue answers consume and cancel only after earlier acks, and the
// first answer makes the channel forward those it had buffered.
func (r *Reader) open(left int) error {
	if len(r.sessions) == 0 || r.channelFull {
		s, err := consume.OpenSession(r.Conn)
		if err == nil {
			err = s.BeginTx()
			if err != nil {
				s.Close()
			}
		}
		if err != nil {
			return fmt.Errorf("read queue %q: %w", r.Queue, broker.Cause(err))
		}
		r.sessions = append(r.sessions, s)
		r.consumers = 0
	}
	w := &window{size: r.nextSize(left)}
	r.channelFull = r.consumers == maxConsumers-1 || (r.Removed > 0 && r.session().Unsettled() >= maxScattered)
	if r.channelFull {
		w.size = 1
	}
	// The number comes first, because a channel requeues in the order of its consumer tags.
	name := fmt.Sprintf("%02d %s", r.consumers, r.Name)
	r.consumers++
	var err error
	w.deliveries, err = r.session().Consume(r.Queue, name, w.size)
	if err != nil {
		return consume.Error(r.Queue, err)
	}
	r.window = w
	return nil
}

// nextSize sizes the next window from the average message size so far.
func (r *Reader) nextSize(left int) int {
	size := firstWindow
	if r.entries > 0 {
		each := r.bytes/r.entries + entryBytes
		consumers := max(maxConsumers-1-r.consumers, 1)
		needed := (left + consumers - 1) / consumers
		size = max(windowBytes/each, min(needed, maxWindowBytes/each))
		size = min(size, growth*r.lastWindowSize)
	}
	if r.Removed > 0 {
		size = min(size, maxScattered)
	}
	r.lastWindowSize = max(min(size, left, r.MaxWindow), 1)
	return r.lastWindowSize
}

// gather reads up to limit deliveries and stops at a silence. It waits up to timeout for
// the first.
func (r *Reader) gather(ctx context.Context, limit int, timeout time.Duration) (messages []*Message, err error) {
	w, s := r.window, r.session()
	limit = min(limit, w.size-w.held)
	pause := time.NewTimer(timeout)
	defer pause.Stop()
	for bytes := 0; len(messages) < limit && bytes < pageBytes; {
		select {
		case d, ok := <-w.deliveries:
			if !ok {
				<-s.Lost // the session is about to end
				return nil, fmt.Errorf("read queue %q: %w", r.Queue, s.Cause())
			}
			w.held++
			r.entries++
			r.bytes += len(d.Body)
			bytes += len(d.Body)
			r.redelivered = d.Redelivered
			messages = append(messages, &Message{Delivery: s.Track(d), window: w})
			pause.Reset(pageIdleTimeout)
		case <-pause.C:
			return messages, nil
		case <-s.Lost:
			return nil, fmt.Errorf("read queue %q: %w", r.Queue, s.Cause())
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return messages, nil
}

// Remove acks messages of one page in a transaction, which the queue receives as one
// command. Plain acks can be buffered in the broker's channel and lost when it closes.
func (r *Reader) Remove(messages []*Message) (removed int, err error) {
	messages = slices.DeleteFunc(slices.Clone(messages), func(m *Message) bool { return m.removed })
	if len(messages) == 0 {
		return 0, nil
	}
	err = fault.At(fault.AMQPTakeAsked)
	if err == nil {
		err = r.ack(messages)
	}
	if err == nil {
		err = fault.At(fault.AMQPTaken)
	}
	if err != nil {
		return 0, fmt.Errorf("remove entries of queue %q: %w", r.Queue, broker.Cause(err))
	}
	for _, m := range messages {
		m.removed = true
		m.window.held--
	}
	r.Removed += len(messages)
	return len(messages), nil
}

func (r *Reader) ack(messages []*Message) error {
	s := messages[0].Session // a page has one session
	tags := slicex.Map(messages, func(m *Message) uint64 { return m.DeliveryTag })
	return s.CommitAcks(tags)
}

// Channels returns the number of open channels.
func (r *Reader) Channels() int { return len(r.sessions) }
