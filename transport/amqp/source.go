package amqp

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// source consumes the ready queues of one process. It publishes on a borrowed connection, so that acks still pass
// while a resource alarm blocks publishers.
type source struct {
	driver      *Driver
	binding     core.Binding
	options     Options
	topology    topology.Topology
	caps        core.Capabilities
	nackInPlace bool // a nack keeps the message's position
	nackCounts  bool // a nack raises the delivery count
	timeout     consume.Timeout
	log         *slog.Logger
	health      *health

	consuming   *broker.Link
	publishing  *confirm.Lease
	consumers   consume.Group
	toJobQueue  *confirm.Publisher
	toDeadQueue *confirm.Publisher
	delays      *delay.Promoter

	keepAlive    *delay.KeepAlive   // nil unless it runs
	monitors     sync.WaitGroup     // counts the goroutines that watch the broker's settings
	stopMonitors context.CancelFunc // nil until startMonitors has run
	expires      atomic.Int64       // shortest known x-expires of the queues in ns, or 0

	// streak counts consecutive redeliveries that have no delivery count. Only Receive uses it.
	streak    int
	arrived   chan struct{} // cap 1: wakes Receive
	closeOnce sync.Once
	closeErr  error

	adaptive   bool         // the engine sets the prefetch
	slots      int          // set by SetSlots; 0 means the binding's concurrency
	limit      atomic.Int64 // the current prefetch
	subscribed atomic.Bool  // the first sessions are open
	noMarkers  atomic.Bool  // marker queues cannot be declared

	// hidesRequeues is set from ReturnPrefetched until the next Receive.
	hidesRequeues atomic.Bool

	mu           sync.Mutex
	buffer       []*consume.Delivery            // prefetched and not yet passed to the engine
	inFlight     map[*consume.Delivery]struct{} // passed to the engine and not settled
	isolated     *consume.Delivery              // the isolated job in inFlight, if any
	lastSequence uint64
	stopped      bool           // Stop or Close was called
	yielded      bool           // paused until the next Receive
	settling     notify.Pending // settlements in flight
}

var (
	_ core.Source   = (*source)(nil)
	_ core.Isolator = (*source)(nil)
	_ core.Yielder  = (*source)(nil)
)

// OpenSource declares the topology and starts consuming b's queue.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	if b.IsTopic {
		return nil, core.Setupf("topic %s has no queue to read: subscribe a process to it", b.Process)
	}
	s := &source{
		driver: d, binding: b, options: o, topology: newTopology(b, o), log: b.Logger,
		health:  &health{notices: n, queue: b.Queue},
		arrived: make(chan struct{}, 1), inFlight: map[*consume.Delivery]struct{}{},
	}
	if err := s.open(ctx); err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CallTimeout)
		defer cancel()
		s.teardown(closing)
		return nil, err
	}
	d.sources.Store(s, nil)
	return s, nil
}

func (s *source) open(ctx context.Context) (err error) {
	patience := &broker.Patience{IsNeeded: s.isWorking, OnState: s.onState(partReply)}
	s.consuming, err = s.driver.dialer.OpenLink(ctx, nameOf(s.binding, "consumer"), patience, s.consumingChanged)
	if err != nil {
		return err
	}
	s.publishing, err = s.driver.publishing.Lease(ctx, func(err error) { s.health.report(partPublish, err) })
	if err != nil {
		return err
	}
	c, err := s.consuming.Wait(ctx)
	if err != nil {
		return err
	}
	major, minor := c.Version()
	s.caps = capabilities(s.topology, major, minor)
	s.noMarkers.Store(s.options.Declare == DeclareNone)
	s.toJobQueue = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	s.toDeadQueue = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	if err := s.driver.limitDeclaring(ctx, func() error { return s.declareAtStart(ctx, c) }); err != nil {
		return err
	}
	queues, err := s.checkRetention(ctx, c)
	if err != nil {
		return err
	}
	s.nackInPlace = true
	for _, queue := range queues {
		s.nackInPlace = s.nackInPlace && nackKeepsPosition(mayBeQuorum(s.topology, queue), major)
		s.nackCounts = s.nackCounts || queue.Type() != topology.Quorum || !broker.Since43(major, minor)
	}
	s.learnTimeout(assumedTimeout(queues))
	if err := s.startKeepAlive(ctx); err != nil {
		return err
	}
	if err := s.subscribe(ctx, c, queues); err != nil {
		return err
	}
	s.startMonitors()
	return nil
}

// isWorking is false while the source starts, and once it has stopped and the engine has none of its jobs.
func (s *source) isWorking() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasEnded := s.stopped && len(s.inFlight) == 0
	return s.subscribed.Load() && !hasEnded
}

// declareAtStart opens the promoter, which declares the delay queues, and declares the rest.
func (s *source) declareAtStart(ctx context.Context, c *broker.Conn) (err error) {
	if err := s.topology.CheckMatches(c); err != nil {
		return err
	}
	s.delays, err = s.openPromoter(ctx)
	if err != nil {
		return err
	}
	if err := s.options.checkBulk(s.binding); err != nil {
		return err
	}
	if err := s.topology.Declare(c); err != nil {
		return err
	}
	return s.topology.DeclareBindings(c)
}

func (s *source) openPromoter(ctx context.Context) (*delay.Promoter, error) {
	if support, limits := delay.Support(s.topology); support == core.SupportWeaker {
		for _, limit := range limits {
			s.log.Warn("delays are weaker than asked for", "queue", s.binding.Queue, "limit", limit)
		}
	}
	return delay.OpenPromoter(ctx, delay.Config{
		Store: delay.NewStore(s.topology, s.publishing, s.options.ConfirmTimeout),
		Link:  s.consuming, Name: nameOf(s.binding, "delays"), Publisher: s.toJobQueue,
		OnState: s.onState(partDelay),
		OnMove:  func(err error) { s.health.report(partMove, err) },
		OnLate: func(late time.Duration) {
			s.health.notices.Event(&core.Event{Kind: core.EventDelayLate, N: 1, Wait: late})
		},
	})
}

// onState returns a subscription's state callback. A permanent failure wakes Receive.
func (s *source) onState(p part) func(error) {
	return func(err error) {
		s.health.report(p, err)
		if setuperr.Is(err) {
			notify.Wake(s.arrived)
		}
	}
}

func (s *source) startMonitors() {
	ctx, cancel := context.WithCancel(context.Background())
	s.stopMonitors = cancel
	s.monitors.Go(func() { s.watchBindings(ctx) })
	if s.driver.management != nil {
		s.monitors.Go(func() { s.watchPolicies(ctx) })
		for _, queue := range s.topology.ReadyQueues() {
			s.monitors.Go(func() { s.watchConsumerTimeout(ctx, queue) })
		}
	}
}

func (s *source) startKeepAlive(ctx context.Context) error {
	if s.options.Delay != DelayTiers {
		return nil
	}
	k := &delay.KeepAlive{
		Shared: s.driver.keepAlives, Dialer: s.driver.dialer, Name: nameOf(s.binding, "keep-alive"), Topology: s.topology,
		Expires: func() time.Duration { return time.Duration(s.expires.Load()) },
	}
	if err := k.Start(ctx); err != nil {
		return err
	}
	s.keepAlive = k
	return nil
}

// consumingChanged reports the state of the consuming connection. Its error is more useful than
// those of the subscriptions, so it takes precedence.
func (s *source) consumingChanged(l *broker.Link) {
	_, _, err := l.Current()
	s.health.report(partLink, err)
}

// Capabilities implements core.Source.
func (s *source) Capabilities() core.Capabilities { return s.caps }
