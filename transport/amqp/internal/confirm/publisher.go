// Package confirm publishes messages with publisher confirms.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Publisher pipelines mandatory publishes, in order, on a channel in confirm mode, which it
// gives back to the pool whenever everything is confirmed.
// Requests that are pending when the channel breaks fail, although they may have been
// stored. A request is resent only if it was certainly not stored (size.go). It is safe for
// concurrent use.
type Publisher struct {
	lease          *Lease
	confirmTimeout time.Duration

	mu     sync.Mutex
	queue  []*Request
	closed bool
	wake   chan struct{} // cap 1
	done   chan struct{} // closed when the writer has ended

	redeclarer *redeclarer
	out        *channel // owned by the writer
}

// Request is one message to publish. Done is called once, from any goroutine, with nil if
// the broker confirmed it.
type Request struct {
	Exchange, Key string
	Msg           amqp091.Publishing
	// NotMandatory is set for an exchange that would return every mandatory message.
	NotMandatory bool
	// MinTimeout replaces the publisher's confirm timeout if it is longer. Later requests then wait as long.
	MinTimeout time.Duration
	// Cancel withdraws the request if it is closed before the message is sent. Done then gets core.ErrStale.
	Cancel <-chan struct{}
	Done   func(error)

	mayBeStored atomic.Bool
}

// MayBeStored reports whether the message was written, and the broker has not refused it for certain. If it is false after
// Cancel is closed or Done is called, it stays so.
func (r *Request) MayBeStored() bool { return r.mayBeStored.Load() }

// withdraw fails the request if it is cancelled, and reports whether it did.
func (r *Request) withdraw() bool {
	select {
	case <-r.Cancel:
		r.mayBeStored.Store(false)
		r.Done(core.ErrStale)
		return true
	default:
		return false
	}
}

// Why a publish failed.
var (
	errUnconfirmed  = errors.New("the broker has not confirmed the message in time")
	ErrNacked       = errors.New("the broker could not store the message (nack)")
	errListenerSlow = errors.New("publisher confirms may have been dropped, because this process read them too slowly")
)

func errUnroutable(exchange, key string) error {
	if exchange == "" {
		return fmt.Errorf("unroutable: there is no queue %q", key)
	}
	return fmt.Errorf("unroutable: no queue is bound to exchange %q for routing key %q", exchange, key)
}

// NewPublisher starts a publisher on l. It calls declare when messages stay unroutable.
func NewPublisher(l *Lease, timeout time.Duration, declare func(*broker.Conn) error) *Publisher {
	p := &Publisher{
		lease: l, confirmTimeout: timeout, wake: make(chan struct{}, 1), done: make(chan struct{}),
		redeclarer: &redeclarer{declare: declare},
	}
	go p.run()
	return p
}

// Send queues requests without blocking.
func (p *Publisher) Send(requests ...*Request) {
	p.mu.Lock()
	closed := p.closed
	if !closed {
		p.queue = append(p.queue, requests...)
	}
	p.mu.Unlock()
	if closed {
		fail(requests, core.ErrClosed)
		return
	}
	notify.Wake(p.wake)
}

func fail(requests []*Request, err error) {
	for _, request := range requests {
		request.Done(err)
	}
}

// run is the writer goroutine.
func (p *Publisher) run() {
	defer close(p.done)
	for range p.wake {
		p.mu.Lock()
		batch, closed := p.queue, p.closed
		p.queue = nil
		p.mu.Unlock()
		p.write(batch)
		if p.out != nil && p.out.disownIfIdle() {
			p.lease.putSpare(p.out)
			p.out = nil
		}
		if closed && p.out == nil {
			return
		}
	}
}

// write publishes a batch, continuing on a new channel if the current one closes.
func (p *Publisher) write(batch []*Request) {
	for {
		batch = slices.DeleteFunc(append(p.takeUnsent(), batch...), rejectUnsendable)
		if len(batch) == 0 {
			return
		}
		out, err := p.channel()
		if err != nil {
			fail(batch, err)
			return
		}
		batch = slices.DeleteFunc(batch, out.tooLarge)
		if len(batch) > 0 {
			batch = out.write(batch)
		}
	}
}

// takeUnsent discards a closed channel and returns its requests that were certainly not
// stored.
func (p *Publisher) takeUnsent() []*Request {
	if p.out == nil {
		return nil
	}
	if p.out.conn.Closed() {
		<-p.out.done // listen is about to return
	}
	if !p.out.closed() {
		return nil
	}
	left := p.out.unsent
	p.out = nil
	return left
}

// rejectUnsendable fails a cancelled or invalid request and reports whether it did.
func rejectUnsendable(p *Request) bool {
	if p.withdraw() {
		return true
	}
	err := fault.At(fault.AMQPPublishAsked)
	if err == nil {
		err = p.Msg.Headers.Validate()
	}
	if err != nil {
		p.Done(err)
	}
	return err != nil
}

// channel returns the publisher's channel, or takes or opens one. It fails during an outage or an alarm.
func (p *Publisher) channel() (*channel, error) {
	if p.out != nil {
		return p.out, p.prepare(p.out.conn)
	}
	ctx, cancel := context.WithTimeout(context.Background(), p.confirmTimeout)
	defer cancel()
	c, err := p.lease.acquire(ctx)
	if err != nil {
		return nil, err
	}
	p.out, err = p.channelOn(c)
	if err != nil {
		p.lease.release(c)
	}
	return p.out, err
}

func (p *Publisher) channelOn(c *connection) (*channel, error) {
	if err := p.prepare(c); err != nil {
		return nil, err
	}
	for {
		spare := p.lease.takeSpare(c)
		if spare == nil {
			return openChannel(c, p)
		}
		if spare.adopt(p) {
			return spare, nil
		}
	}
}

// prepare fails during an alarm, and otherwise restores the topology if that is due.
func (p *Publisher) prepare(c *connection) error {
	if err := c.Blocked(); err != nil {
		return err
	}
	return p.redeclarer.redeclare(c.Conn)
}

// Close waits for pending confirms. Requests still pending when ctx ends fail.
func (p *Publisher) Close(ctx context.Context) {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	notify.Wake(p.wake)
	defer context.AfterFunc(ctx, p.lease.abort)()
	<-p.done
}
