// Package consume consumes a queue and tracks the acknowledgements of its deliveries.
package consume

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Subscription consumes one queue through successive sessions. A closed channel, a
// cancelled consumer and a lost connection are handled alike: deliveries become stale,
// Prepare runs again, and a new session starts. Set the exported fields before Start.
type Subscription struct {
	Link  *broker.Link
	Queue string
	Name  string // consumer name shown by the broker
	// InOrder is set for a single active consumer, which must not be cancelled: that would activate another.
	InOrder bool
	Quorum  bool // the queue applies settlements asynchronously
	// Prefetch returns the prefetch for a new consumer.
	Prefetch func() int
	// Prepare declares the topology before each session.
	Prepare func(*broker.Conn) error
	// Acquire, if set, is polled at the start of each session, which consumes only once it reports
	// true.
	Acquire func(*broker.Conn) (bool, error)
	// OnArrival, if set, may change each message before anything else sees it.
	OnArrival func(*amqp091.Delivery)
	// Deliver receives each delivery. It must not block.
	Deliver func(*Delivery)
	// IsIsolated, if set, reports whether a delivery must be isolated. Later deliveries then go
	// to Requeue, and consuming stops until it is settled.
	IsIsolated func(*Delivery) bool
	// IsolationLock (cap 1) is held during that Requeue, so that no isolated job can crash the
	// process in the middle of it.
	IsolationLock chan struct{}
	// Requeue returns deliveries to the broker and closes the channel when done. It calls
	// refused, from any goroutine, for each that failed.
	Requeue func(hs []*Delivery, refused func(*Delivery)) <-chan struct{}
	// OnPaused is called once deliveries have stopped after SetPaused.
	OnPaused func()
	// OnShrunk is called between two consumers after Shrink.
	OnShrunk func()
	// OnSessionEnd is called for an ended session before the next one opens.
	OnSessionEnd func(*Session)
	// OnState receives nil when consuming starts and the cause when it fails.
	OnState func(error)

	alive         context.Context // cancelled by Close
	shutDown      context.CancelFunc
	consuming     context.Context // cancelled by Stop or Close
	stopConsuming context.CancelFunc
	paused        atomic.Bool
	shrinking     atomic.Bool   // Shrink was called
	pauseChanged  chan struct{} // cap 1
	resized       chan struct{} // cap 1
	idle          chan struct{} // closed when consuming has stopped permanently
	last          *Session      // the final session, if any; valid once idle is closed
	done          chan struct{} // closed when the goroutine has ended

	mu    sync.Mutex
	fatal error // the *core.SetupError that stopped consuming
}

// Start opens the first session and consumes in the background.
func (s *Subscription) Start(ctx context.Context) error {
	c, err := s.Link.Wait(ctx)
	if err != nil {
		return err
	}
	session, deliveries, err := s.open(c)
	if err != nil {
		return err
	}
	s.alive, s.shutDown = context.WithCancel(context.Background())
	s.consuming, s.stopConsuming = context.WithCancel(s.alive)
	s.idle = make(chan struct{})
	s.done = make(chan struct{})
	s.pauseChanged = make(chan struct{}, 1)
	s.resized = make(chan struct{}, 1)
	go s.run(session, deliveries)
	return nil
}

// SetPaused pauses or resumes consuming without blocking.
func (s *Subscription) SetPaused(paused bool) {
	s.paused.Store(paused)
	notify.Wake(s.pauseChanged)
}

// open starts a session. While paused, or with Acquire, it starts no consumer.
func (s *Subscription) open(c *broker.Conn) (*Session, <-chan amqp091.Delivery, error) {
	if err := s.Prepare(c); err != nil {
		return nil, nil, err
	}
	session, err := OpenSession(c)
	if err != nil {
		return nil, nil, err
	}
	session.onArrival = s.OnArrival
	var deliveries <-chan amqp091.Delivery
	if !s.paused.Load() && s.Acquire == nil {
		deliveries, err = session.Consume(s.Queue, s.Name, s.Prefetch())
		if err != nil {
			session.Close()
			return nil, nil, Error(s.Queue, err)
		}
	}
	s.OnState(nil)
	return session, deliveries, nil
}

// Error explains a failed basic.consume. A permanent failure is a *core.SetupError.
func Error(queue string, err error) error {
	reply, ok := errors.AsType[*amqp091.Error](err)
	if ok && reply.Server && (reply.Code == amqp091.AccessRefused || reply.Code == amqp091.NotImplemented) {
		sentence := fmt.Sprintf("queue %q cannot be consumed: %s; grant the user of the URL the read permission, or stop the queue's exclusive consumer", queue, reply.Reason)
		return &core.SetupError{Sentence: sentence, Err: broker.MarkDenial(err)}
	}
	if broker.IsNotFound(err) {
		return &core.SetupError{Key: "amqp.declare", Sentence: fmt.Sprintf("queue %q does not exist: declare it, or let this process do it with amqp.declare: auto", queue), Err: err}
	}
	return fmt.Errorf("consume queue %q: %w", queue, broker.Cause(err))
}

// run consumes and reopens sessions until Stop or a permanent failure.
func (s *Subscription) run(session *Session, deliveries <-chan amqp091.Delivery) {
	defer close(s.done)
	backoff := broker.Backoff{}
	for {
		if session != nil {
			begun := time.Now()
			s.consume(session, deliveries)
			if s.consuming.Err() != nil {
				s.settleUntilClosed(session)
				return
			}
			session.explainTimeout(s.Queue, s.Quorum)
			s.OnSessionEnd(session)
			s.OnState(session.Cause())
			session.Close()
			session = nil
			backoff.After(s.consuming, begun)
		}
		c, err := s.Link.Wait(s.consuming)
		if err == nil {
			session, deliveries, err = s.open(c)
		}
		if err == nil {
			continue
		}
		switch {
		case s.consuming.Err() != nil:
			close(s.idle)
			return
		case setuperr.Is(err) && !broker.IsNotFound(err): // a deleted queue may be recreated
			s.fail(err)
			return
		default:
			s.OnState(err)
			backoff.Wait(s.consuming)
		}
	}
}

// settleUntilClosed keeps the session open for settlements until Close.
func (s *Subscription) settleUntilClosed(session *Session) {
	s.last = session
	close(s.idle)
	<-s.alive.Done()
	s.Flush()
	session.Close()
}

// Flush waits, after Stop, until the queue has applied all settlements. It returns any
// message delivered meanwhile.
func (s *Subscription) Flush() []*Delivery {
	select {
	case <-s.idle:
	default:
		return nil
	}
	if s.last == nil || !s.Quorum || s.InOrder {
		return nil
	}
	return s.last.flush(s.Queue)
}

// fail stops consuming permanently.
func (s *Subscription) fail(err error) {
	s.mu.Lock()
	s.fatal = err
	s.mu.Unlock()
	s.OnState(err)
	close(s.idle)
}

// Failure returns the error that stopped the subscription permanently, or nil.
func (s *Subscription) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fatal
}

// Stop cancels the consumer and waits for its last delivery. Settling continues.
func (s *Subscription) Stop(ctx context.Context) error {
	s.stopConsuming()
	if !notify.Wait(ctx, s.idle) {
		return context.Cause(ctx)
	}
	return nil
}

// Drained reports whether consuming has stopped and all deliveries are settled.
func (s *Subscription) Drained() bool {
	select {
	case <-s.idle:
		return s.last == nil || s.last.Stale() || s.last.Unsettled() == 0
	default:
		return false
	}
}

// Close ends the session, which requeues the unacknowledged messages.
func (s *Subscription) Close(ctx context.Context) {
	defer s.Link.KillAfter(ctx)()
	s.shutDown()
	<-s.done
}
