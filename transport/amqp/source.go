package amqp

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// source consumes the ready queues of one process. It publishes on a second connection, so that acks still pass
// while a resource alarm blocks publishers.
type source struct {
	driver      *Driver
	binding     core.Binding
	options     Options
	topology    topology.Topology
	caps        core.Capabilities
	nackInPlace bool // a nack keeps the message's position
	nackCounts  bool // a nack raises the delivery count
	log         *slog.Logger
	health      *health

	consuming   *broker.Link
	publishing  *broker.Link
	consumers   consume.Group
	toJobQueue  *confirm.Publisher
	toDeadQueue *confirm.Publisher
	delays      *delay.Promoter

	monitors     sync.WaitGroup     // the policy check and the tiers' keep-alive
	stopMonitors context.CancelFunc // nil until they run
	expires      atomic.Int64       // shortest known x-expires of the queues in ns, or 0

	streak    int           // consecutive redeliveries without a count; used by Receive only
	arrived   chan struct{} // cap 1: wakes Receive
	closeOnce sync.Once
	closeErr  error

	adaptive   bool         // the engine sets the prefetch
	slots      int          // see SetSlots; 0 = the binding's concurrency
	limit      atomic.Int64 // the current prefetch
	subscribed atomic.Bool  // the first sessions are open
	noMarkers  atomic.Bool  // marker queues cannot be declared

	mu       sync.Mutex
	buffer   []*consume.Delivery            // prefetched and not yet passed to the engine
	inFlight map[*consume.Delivery]struct{} // passed to the engine and not settled
	isolated *consume.Delivery              // the isolated job in inFlight, if any
	sequence uint64                         // the latest Sequence
	stopped  bool                           // Stop or Close was called
	yielded  bool                           // paused until the next Receive
	settling notify.Pending                 // settlements in flight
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
	if s.publishing, err = s.driver.dialer.OpenLink(ctx, nameOf(s.binding, "publisher"), s.publishingChanged); err != nil {
		return err
	}
	if s.consuming, err = s.driver.dialer.OpenLink(ctx, nameOf(s.binding, "consumer"), s.consumingChanged); err != nil {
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
	if s.delays, err = s.openPromoter(ctx); err != nil {
		return err
	}
	if err := s.options.checkBulk(s.binding); err != nil {
		return err
	}
	if err := s.topology.Declare(c); err != nil {
		return err
	}
	if err := s.topology.DeclareBindings(c); err != nil {
		return err
	}
	queues, err := s.checkRetention(ctx, c)
	if err != nil {
		return err
	}
	s.nackInPlace = true
	for _, queue := range queues {
		s.nackInPlace = s.nackInPlace && nackKeepsPosition(mayBeQuorum(s.topology, queue), major)
		s.nackCounts = s.nackCounts || queue.Type() != topology.Quorum || !since43(major, minor)
	}
	warnConsumerTimeout(s.binding, s.options)
	if err := s.subscribe(ctx, c, queues); err != nil {
		return err
	}
	s.startMonitors()
	return nil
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
		if core.IsSetup(err) {
			notify.Wake(s.arrived)
		}
	}
}

func (s *source) startMonitors() {
	ctx, cancel := context.WithCancel(context.Background())
	s.stopMonitors = cancel
	if s.driver.management != nil {
		s.monitors.Go(func() { s.watchPolicies(ctx) })
	}
	if s.options.Delay == DelayTiers {
		expires := func() time.Duration { return time.Duration(s.expires.Load()) }
		s.monitors.Go(func() { delay.KeepAlive(ctx, s.publishing, s.topology, expires) })
	}
}

// consumingChanged reports the state of the consuming connection. Its error is more useful than
// those of the subscriptions, so it takes precedence.
func (s *source) consumingChanged(l *broker.Link) {
	_, _, err := l.Current()
	s.health.report(partLink, err)
}

// publishingChanged reports to the engine whether retries and dead letters can be
// stored.
func (s *source) publishingChanged(l *broker.Link) {
	_, err := l.Writable()
	s.health.report(partPublish, err)
}

// Capabilities implements core.Source.
func (s *source) Capabilities() core.Capabilities { return s.caps }
