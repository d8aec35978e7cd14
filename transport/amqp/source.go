package amqp

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// source is one subscription of the engine. Its goroutines: those of its two links,
// of the subscription and its sessions, and of its publishers.
type source struct {
	driver     *Driver
	binding    core.Binding
	options    Options
	topology   topology.Topology
	caps       core.Capabilities
	requeues   bool // giving back keeps the place
	nackCounts bool // a nack raises the delivery count
	log        *slog.Logger
	health     *health

	consuming  *broker.Link
	publishing *broker.Link
	work       consume.Group
	back       *confirm.Publisher // to the work queue
	buried     *confirm.Publisher // dead letters
	delays     *delay.Promoter

	monitors     sync.WaitGroup     // the policy check and the tiers' keep-alive
	stopMonitors context.CancelFunc // nil until they run
	expires      atomic.Int64       // shortest known x-expires of the queues in ns, or 0

	row     int           // messages of unknown count that came in a row; Receive's alone
	arrived chan struct{} // cap 1: ready is not empty
	closing sync.Once
	failed  error // what Close returns

	adaptive   bool         // the engine sets the prefetch
	limit      atomic.Int64 // the current prefetch
	subscribed atomic.Bool  // the first sessions are open
	unmarked   atomic.Bool  // no queue can say that a charged copy runs

	mu      sync.Mutex
	ready   []*consume.Delivery            // delivered by the broker, not given to the engine yet
	given   map[*consume.Delivery]struct{} // given to the engine and not settled
	lonely  *consume.Delivery              // given, and nothing else may be held beside it; nil = none
	last    uint64                         // the latest Sequence
	stopped bool                           // nothing more is to be given
	yielded bool                           // nothing is to be given until the next Receive
	busy    notify.Pending                 // settlements under way
}

var (
	_ core.Source   = (*source)(nil)
	_ core.Isolator = (*source)(nil)
	_ core.Yielder  = (*source)(nil)
)

// OpenSource declares what the process needs and consumes its queue.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	s := &source{
		driver: d, binding: b, options: o, topology: newTopology(b, o), log: b.Logger,
		health:  &health{notices: n, queue: b.Queue},
		arrived: make(chan struct{}, 1), given: map[*consume.Delivery]struct{}{},
	}
	if err := s.open(ctx); err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CallTimeout)
		defer cancel()
		s.end(closing)
		return nil, err
	}
	d.open.add(s)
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
	s.caps, s.requeues = capabilities(s.topology, major, minor), s.keepsPlace(c)
	s.unmarked.Store(s.options.Declare == DeclareNone)
	s.back = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	s.buried = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	if s.delays, err = s.openPromoter(ctx); err != nil {
		return err
	}
	if err := s.topology.Declare(c); err != nil {
		return err
	}
	queue, err := s.checkRetention(ctx, c)
	if err != nil {
		return err
	}
	s.nackCounts = queue.Type() != topology.Quorum || !since43(major, minor)
	warnOfTimeout(s.binding, s.options)
	if err := s.subscribe(ctx, c, queue); err != nil {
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
		Link:  s.consuming, Name: nameOf(s.binding, "delays"), Publisher: s.back,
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

// consumingChanged tells the engine why nothing can be consumed while there is no
// connection. What a subscription met when it was lost says less.
func (s *source) consumingChanged(l *broker.Link) {
	_, _, err := l.Current()
	s.health.report(partLink, err)
}

// publishingChanged tells the engine whether retries and dead letters can be
// stored.
func (s *source) publishingChanged(l *broker.Link) {
	_, err := l.Writable()
	s.health.report(partPublish, err)
}

// Capabilities implements core.Source.
func (s *source) Capabilities() core.Capabilities { return s.caps }
