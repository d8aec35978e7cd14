package consume

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Session is one consuming channel. Delivery tags are valid only on their channel, so all
// deliveries become stale when the session ends.
//
// Settlements are written at once to keep the prefetch window full. AMQP has no reply to an
// ack, so a synchronous call follows, whose reply proves that the broker has read them. One
// such call is in flight at a time.
type Session struct {
	Conn *broker.Conn
	ch   *amqp091.Channel
	Lost chan struct{} // closed when the session ends
	ackTracker
	onArrival func(*amqp091.Delivery) // may be nil

	// rpc serialises calls, because the library does not match replies to requests. It also guards the next
	// three fields.
	rpc sync.Mutex
	// prefetch is the value that was last set on the channel.
	prefetch         int
	consumerTag      string
	consumersStarted int

	firstTag    uint64        // first delivery tag of the last consumer
	writing     sync.Mutex    // held while settlements are written or held back
	freed       chan struct{} // cap 1: the number of unsettled deliveries fell
	sinceCancel atomic.Int64  // settlements that were written since a consumer was cancelled

	mu  sync.Mutex
	err error // nil while the session is open
	// waiting has the settlements that are not written yet. add appends them, and settle takes them.
	waiting []settlement
	// written has the settlements that the broker may not have read yet. settle appends them, and confirm takes them.
	written []settlement
	wake    chan struct{}  // cap 1: waiting has a new entry
	wrote   chan struct{}  // cap 1: written has a new entry
	running sync.WaitGroup // counts the goroutines watch, settle and confirm
}

var errSkipped = errors.New("a delivery tag was skipped")

var errCancelled = errors.New("the broker cancelled the consumer (the queue was deleted, or its node went away)")

// OpenSession opens a channel.
func OpenSession(c *broker.Conn) (*Session, error) {
	var ch *amqp091.Channel
	err := c.Call(func() (err error) {
		ch, err = c.AMQP.Channel()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open a channel: %w", broker.Cause(err))
	}
	s := &Session{Conn: c, ch: ch, Lost: make(chan struct{}), wake: make(chan struct{}, 1), wrote: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
	cancels := ch.NotifyCancel(make(chan string, 1))
	s.running.Go(func() { s.watch(closes, cancels) })
	s.running.Go(s.settle)
	s.running.Go(s.confirm)
	return s, nil
}

// call makes one synchronous call on the channel, with a timeout.
func (s *Session) call(f func() error) error {
	s.rpc.Lock()
	defer s.rpc.Unlock()
	return s.Conn.Call(f)
}

// Consume starts a consumer. Each gets a new tag, because a quorum queue would count a
// cancelled consumer's deliveries against a new one with the same tag.
func (s *Session) Consume(queue, name string, prefetch int) (deliveries <-chan amqp091.Delivery, err error) {
	err = s.call(func() (err error) {
		err = s.ch.Qos(prefetch, 0, false)
		if err != nil {
			return err
		}
		s.prefetch = prefetch
		s.firstTag = s.nextTag()
		s.consumersStarted++
		s.consumerTag = fmt.Sprintf("%s #%d", name, s.consumersStarted)
		deliveries, err = s.ch.Consume(queue, s.consumerTag, false, false, false, false, nil)
		return err
	})
	return deliveries, err
}

// Cancel stops the consumer. Its Go channel yields the remaining deliveries and is then
// closed.
func (s *Session) Cancel() error {
	s.sinceCancel.Store(0)
	return s.call(func() error { return s.ch.Cancel(s.consumerTag, false) })
}

// quorumSoftLimit is how many commands the broker's channel sends to a busy quorum queue.
// It buffers further ones while still answering calls, and loses them if it closes.
const quorumSoftLimit = 32

// flush waits until the quorum queue has applied all settlements. The queue answers consume
// and cancel only after earlier commands, and the first answer makes the channel send its
// buffer. flush returns any message delivered meanwhile.
func (s *Session) flush(queue string) (taken []*Delivery) {
	if s.sinceCancel.Load() < quorumSoftLimit {
		return nil
	}
	deliveries, err := s.Consume(queue, "last", 1)
	if err != nil || s.Cancel() != nil {
		return nil // the session has ended, which requeues its deliveries
	}
	for d := range deliveries {
		taken = append(taken, s.Track(d))
	}
	return taken
}

// Track records a delivery. A gap in the tags ends the session, because only closing the
// channel requeues the missing message.
func (s *Session) Track(d amqp091.Delivery) *Delivery {
	if !s.track(d.DeliveryTag) {
		s.end(errSkipped)
	}
	h := &Delivery{Delivery: d, Session: s}
	if s.onArrival != nil {
		s.onArrival(&h.Delivery)
	}
	return h
}

// Stale reports whether the session has ended.
func (s *Session) Stale() bool { return notify.IsClosed(s.Lost) }

// watch reads the channel's notifications until it is closed.
func (s *Session) watch(closes <-chan *amqp091.Error, cancels <-chan string) {
	for closes != nil || cancels != nil {
		select {
		case err, ok := <-closes:
			if ok {
				s.end(fmt.Errorf("the broker closed the channel: %w", broker.Cause(err)))
				s.Conn.NoteError(err)
				continue
			}
			closes = nil
			s.end(core.ErrClosed)
		case _, ok := <-cancels:
			if !ok {
				cancels = nil
				continue
			}
			s.end(errCancelled)
		}
	}
}

// end marks the session's deliveries as stale and fails their pending settlements.
func (s *Session) end(err error) {
	s.mu.Lock()
	first := s.err == nil
	var late []settlement
	if first {
		s.err = err
		late = slices.Concat(s.written, s.waiting)
		s.written = nil
		s.waiting = nil
		close(s.Lost)
	}
	s.mu.Unlock()
	for _, item := range late {
		item.done(core.ErrStale)
	}
}

// Cause returns the error that ended the session.
func (s *Session) Cause() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Close closes the channel, which requeues the unacknowledged messages.
func (s *Session) Close() {
	s.end(core.ErrClosed)
	_ = s.call(s.ch.Close) // fails only if already closed
	s.running.Wait()
}
