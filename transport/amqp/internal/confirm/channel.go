package confirm

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// channel is one channel in confirm mode. It serves one publisher at a time, and counts as a use of
// its connection while it does.
type channel struct {
	conn    *connection
	ch      *amqp091.Channel
	done    chan struct{} // closed when its goroutine has ended
	writing atomic.Bool   // a message is being written
	largest int           // largest body written so far; owned by the writer

	mu    sync.Mutex
	owner *Publisher // nil while the channel is spare, and once it has ended
	idle  bool       // every request has its result
	// pending has the unconfirmed requests, in the order in which they were published.
	pending       []pending
	lastConfirmed uint64
	err           error // nil while the channel is open
	// unsent has the requests that the broker has certainly not stored. end sets it together with err, and the
	// writer then sends them on another channel.
	unsent []*Request
	empty  chan struct{} // set by drained; closed when nothing is pending
	arm    chan struct{} // cap 1: starts the confirm timer
}

type pending struct {
	*Request
	deadline time.Time
	returned bool
}

func openChannel(c *connection, owner *Publisher) (*channel, error) {
	o := &channel{conn: c, owner: owner, idle: true, largest: safeSize, done: make(chan struct{}), arm: make(chan struct{}, 1)}
	err := c.Call(func() (err error) {
		o.ch, err = c.AMQP.Channel()
		if err != nil {
			return err
		}
		return o.ch.Confirm(false)
	})
	if err != nil {
		return nil, fmt.Errorf("open a channel to publish: %w", broker.Cause(err))
	}
	closes := o.ch.NotifyClose(make(chan *amqp091.Error, 1))
	// Unbuffered, so that a return is handled before the confirm that follows it.
	returns := o.ch.NotifyReturn(make(chan amqp091.Return))
	confirms := o.ch.NotifyPublish(make(chan amqp091.Confirmation, 64))
	go o.listen(closes, returns, confirms)
	return o, nil
}

// adopt gives a spare channel an owner. It returns false if the channel is closed.
func (o *channel) adopt(owner *Publisher) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.owner = owner
	}
	return o.err == nil
}

// disownIfIdle reports whether the channel has become spare.
func (o *channel) disownIfIdle() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	spare := o.idle && o.err == nil
	if spare {
		o.owner = nil
	}
	return spare
}

// noteIdle wakes the owner if nothing is pending, so that it gives the channel back.
func (o *channel) noteIdle() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.pending) == 0 && o.owner != nil {
		o.idle = true
		notify.Wake(o.owner.wake)
	}
}

// releaseConnection ends the owner's use of the connection after the channel has closed.
func (o *channel) releaseConnection() {
	o.mu.Lock()
	owner := o.owner
	o.owner = nil
	o.mu.Unlock()
	if owner != nil {
		owner.lease.release(o.conn)
	}
}

func (o *channel) closed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err != nil
}

// write publishes a batch with coalesced writes and returns the unsent rest. It stops if
// the channel closes, or before a message larger than all earlier ones. That message may
// close the channel, so it first waits for the pending confirms.
func (o *channel) write(batch []*Request) (left []*Request) {
	if size := len(batch[0].Msg.Body); size > o.largest {
		<-o.drained()
		o.largest = size
	}
	o.writing.Store(true)
	defer o.writing.Store(false)
	o.conn.Socket.Cork()
	defer o.conn.Socket.Uncork()
	for i, request := range batch {
		if len(request.Msg.Body) > o.largest || !o.publish(request) {
			return batch[i:]
		}
	}
	return nil
}

// publish sends one request and returns false if the channel is closed. The request is
// recorded first, because its confirm may arrive before Publish returns. No lock is held
// during the call: the library holds its own while it waits for listen.
func (o *channel) publish(request *Request) bool {
	request.mayBeStored.Store(true) // It precedes the check, because the caller cancels and then reads it.
	if request.withdraw() {
		return true
	}
	o.mu.Lock()
	if o.err != nil {
		o.mu.Unlock()
		request.mayBeStored.Store(false)
		return false
	}
	timeout := max(o.owner.confirmTimeout, request.MinTimeout)
	o.pending = append(o.pending, pending{Request: request, deadline: time.Now().Add(timeout)})
	o.idle = false
	first := len(o.pending) == 1
	o.mu.Unlock()
	if first {
		notify.Wake(o.arm)
	}
	message.FitFrame(&request.Msg, o.conn.AMQP.Config.FrameSize)
	err := o.ch.Publish(request.Exchange, request.Key, !request.NotMandatory, false, request.Msg)
	if err != nil && !errors.Is(err, amqp091.ErrClosed) { // listen reports the cause of ErrClosed
		o.end(fmt.Errorf("publish: %w", broker.Cause(err)))
	}
	return true
}

// listen handles confirms and returns until the channel closes.
func (o *channel) listen(closes <-chan *amqp091.Error, returns <-chan amqp091.Return, confirms <-chan amqp091.Confirmation) {
	defer close(o.done)
	defer o.releaseConnection()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var closing sync.WaitGroup
	defer closing.Wait()
	for confirms != nil {
		select {
		case c, ok := <-confirms:
			if !ok {
				confirms = nil
				continue
			}
			begun := time.Now()
			if !o.confirmed(c) || time.Since(begun) > maxListenerStall {
				o.abandon(&closing, errListenerSlow)
			}
			o.noteIdle()
		case r, ok := <-returns:
			if !ok {
				returns = nil
				continue
			}
			o.returned(&r)
		case <-o.arm:
			left, _ := o.timeLeft()
			timer.Reset(left)
		case <-timer.C:
			left, expired := o.timeLeft()
			if expired {
				o.abandon(&closing, unconfirmedError(o.conn.Conn))
			} else if left > 0 {
				timer.Reset(left)
			}
		}
	}
	// Handled last, because confirms received before the close are valid.
	if err := <-closes; err != nil {
		cause := broker.Cause(err)
		if err.Code == amqp091.AccessRefused { // RabbitMQ 3.10 does not name the permission.
			cause = fmt.Errorf("%w; grant the user of the URL the write permission", cause)
		}
		o.end(fmt.Errorf("the broker closed the channel: %w", cause))
		o.conn.NoteError(err)
	} else {
		o.end(errors.New("the channel was closed before the broker confirmed the message"))
	}
}

// maxListenerStall is how long a callback may block listen. The library drops a
// notification after 5 s, and a confirm whose return was dropped would look like success.
const maxListenerStall = 2 * time.Second

// abandon fails the pending requests and closes the channel. During an alarm it keeps the
// connection, because each reconnect would store the buffered messages once more. A
// connection that blocks the writer is closed anyway.
func (o *channel) abandon(closing *sync.WaitGroup, err error) {
	o.end(err)
	held := o.writing.Load()
	closing.Go(func() {
		if !held {
			o.conn.WaitUnblocked()
		}
		_ = o.conn.Call(o.ch.Close) // fails only if already closed
	})
}

// timeLeft is how long the oldest unconfirmed message may still take.
func (o *channel) timeLeft() (left time.Duration, expired bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.pending) == 0 || o.err != nil {
		return 0, false
	}
	left = time.Until(o.pending[0].deadline)
	return left, left <= 0
}

// confirmed completes the oldest request, since the library delivers confirms in order. It
// returns false if a confirm was skipped.
func (o *channel) confirmed(c amqp091.Confirmation) bool {
	o.mu.Lock()
	o.lastConfirmed++
	if o.err != nil || len(o.pending) == 0 {
		// The channel has failed, and end has already completed its requests.
		o.mu.Unlock()
		return true
	}
	if c.DeliveryTag != o.lastConfirmed {
		o.mu.Unlock()
		return false
	}
	p, owner := o.pending[0], o.owner
	o.pending[0] = pending{}
	o.pending = o.pending[1:]
	if len(o.pending) == 0 {
		o.pending = nil
		o.signalEmptyLocked()
	}
	o.mu.Unlock()
	err := fault.At(fault.AMQPPublished)
	switch {
	case p.returned:
		owner.redeclarer.missing()
		p.mayBeStored.Store(false)
		err = errUnroutable(p.Exchange, p.Key)
	case !c.Ack:
		err = ErrNacked
	}
	p.Done(err)
	return true
}

// returned marks a request as unroutable. A return has no sequence number, so all identical
// pending requests are marked.
func (o *channel) returned(r *amqp091.Return) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.pending {
		p := &o.pending[i]
		if !p.NotMandatory && p.Exchange == r.Exchange && p.Key == r.RoutingKey && p.Msg.MessageId == r.MessageId && bytes.Equal(p.Msg.Body, r.Body) {
			p.returned = true
		}
	}
}

// end fails the pending requests that may have been stored.
func (o *channel) end(err error) {
	limit := sizeLimit(err)
	o.mu.Lock()
	if o.owner != nil {
		defer notify.Wake(o.owner.wake)
		if broker.IsNotFound(err) {
			o.owner.redeclarer.missing()
		}
	}
	if o.err == nil {
		o.err = err
	}
	lost := o.pending
	if limit > 0 {
		o.conn.MaxMessageSize.Store(int64(limit))
		lost, o.unsent = splitAtOversized(limit, lost)
		if o.unsent != nil {
			err = errConfirmLost
		}
	}
	o.pending = nil
	o.signalEmptyLocked()
	o.mu.Unlock()
	for _, p := range lost {
		p.Done(err)
	}
}

func (o *channel) signalEmptyLocked() {
	if o.empty != nil {
		close(o.empty)
		o.empty = nil
	}
}

// drained returns a channel that is closed once no confirm is pending. Only the writer
// calls it.
func (o *channel) drained() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	empty := make(chan struct{})
	if len(o.pending) == 0 {
		close(empty)
	} else {
		o.empty = empty
	}
	return empty
}

// unconfirmedError explains a confirm timeout.
func unconfirmedError(c *broker.Conn) error {
	if alarm := c.BlockedBy(); alarm != "" {
		return fmt.Errorf("%w, because it blocks publishers: %s", errUnconfirmed, alarm)
	}
	return errUnconfirmed
}
