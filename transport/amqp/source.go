package amqp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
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
	work       *consume.Subscription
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

	unmarked atomic.Bool // no queue can say that a charged copy runs

	mu      sync.Mutex
	ready   []*consume.Delivery            // delivered by the broker, not given to the engine yet
	given   map[*consume.Delivery]struct{} // given to the engine and not settled
	lonely  *consume.Delivery              // given, and nothing else may be held beside it; nil = none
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
	s.nackCounts = s.options.QueueType == QueueClassic || !since43(major, minor)
	s.unmarked.Store(s.options.Declare == DeclareNone)
	s.back = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	s.buried = confirm.NewPublisher(s.publishing, s.options.ConfirmTimeout, s.topology.Declare)
	if s.delays, err = s.openPromoter(ctx); err != nil {
		return err
	}
	work := &consume.Subscription{
		Link: s.consuming, Queue: s.binding.Queue, Name: nameOf(s.binding, "consumer"),
		InOrder: s.topology.SingleActive, Quorum: s.options.QueueType == QueueQuorum,
		Prefetch: s.prefetch, Prepare: s.topology.Declare,
		Deliver: s.deliver, RunsAlone: isCharged, AloneLock: s.driver.turn, Requeue: s.spare, OnSessionEnd: s.over,
		OnPaused: s.giveBack, OnState: func(err error) { s.health.report(partConsume, err) },
	}
	warnOfTimeout(s.binding, s.options)
	if err := work.Start(ctx); err != nil {
		return err
	}
	s.work = work
	if err := s.checkRetention(ctx, c); err != nil {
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

// prefetch is how many jobs of the work queue may be here.
func (s *source) prefetch() int { return s.options.prefetch(s.binding) }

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

// deliver takes what the subscription reads.
func (s *source) deliver(h *consume.Delivery) {
	if s.delays.TakeEarly(h, s.prefetch()/2) {
		return
	}
	s.mu.Lock()
	s.queueLocked(h)
	s.mu.Unlock()
	notify.Wake(s.arrived)
}

// queueLocked puts a delivery among those that wait: as the broker sent them, and
// where priorities count a higher one before what was fetched before it. mu is held.
func (s *source) queueLocked(h *consume.Delivery) {
	before := sent
	if s.topology.Priorities && h.Settled == nil {
		before = s.higher
	}
	if n := len(s.ready); n == 0 || before(s.ready[n-1], h) < 0 {
		s.ready = append(s.ready, h)
		return
	}
	i, _ := slices.BinarySearchFunc(s.ready, h, before)
	s.ready = slices.Insert(s.ready, i, h)
}

// sent compares deliveries of one session by when the broker sent them.
func sent(a, b *consume.Delivery) int { return cmp.Compare(a.DeliveryTag, b.DeliveryTag) }

// higher compares them by their priority first.
func (s *source) higher(a, b *consume.Delivery) int {
	var unset uint8
	if s.options.QueueType == QueueQuorum {
		unset = quorumNormal
	}
	return cmp.Or(cmp.Compare(cmp.Or(b.Priority, unset), cmp.Or(a.Priority, unset)), sent(a, b))
}

// over forgets what an ended session has delivered. It comes again, and that is no
// sign of a crash: we live.
func (s *source) over(ended *consume.Session) {
	s.delays.Drop(ended)
	s.mu.Lock()
	defer s.mu.Unlock()
	var lost []*consume.Delivery
	s.ready = slices.DeleteFunc(s.ready, func(h *consume.Delivery) bool {
		if h.Session == ended {
			lost = append(lost, h)
		}
		return h.Session == ended
	})
	for h := range s.given {
		if h.Session == ended {
			lost = append(lost, h)
			delete(s.given, h)
		}
	}
	if s.lonely != nil && s.lonely.Session == ended {
		s.lonely = nil
	}
	s.driver.pardons.SessionLost(s.binding.Queue, lost)
}

// spare gives back deliveries that are not wanted now. The channel is closed when the
// broker has answered them all; refused gets those that it does not take back.
func (s *source) spare(hs []*consume.Delivery, refused func(*consume.Delivery)) <-chan struct{} {
	var left notify.Pending
	left.Add(len(hs))
	for _, h := range hs {
		s.release(h, nil, func(err error) {
			if err != nil {
				refused(h)
			}
			left.Add(-1)
		})
	}
	return left.Zero()
}

// retain keeps a delivery for the engine, unless it is stale.
func (s *source) retain(h *consume.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.Session.Stale() { // over may have been here
		return
	}
	s.queueLocked(h)
	notify.Wake(s.arrived)
}

// Receive implements core.Source. While the queue is not consumed it waits; Notices
// say so meanwhile.
func (s *source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	s.setYielded(false)
	for {
		if hs := s.next(limit); len(hs) > 0 {
			ds, found := make([]*core.Delivery, len(hs)), 0
			for i, h := range hs {
				ds[i] = s.delivery(h)
				if h.Redelivered && ds[i].Found.N > 0 && !h.Reported {
					h.Reported = true
					found++
				}
			}
			if found > 0 {
				s.health.notices.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: found})
			}
			return ds, nil
		}
		if err := cmp.Or(s.work.Failure(), s.delays.Failure()); err != nil {
			return nil, err
		}
		select {
		case <-s.arrived:
		case <-s.work.Failed():
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// Yield implements core.Yielder. A single active consumer keeps its queue, and what it was
// sent: cancelled it would let another run jobs beside those that it still has.
func (s *source) Yield() {
	if !s.topology.SingleActive {
		s.setYielded(true)
	}
}

func (s *source) setYielded(yielded bool) {
	s.mu.Lock()
	changed := s.yielded != yielded
	s.yielded = yielded
	s.mu.Unlock()
	if changed {
		s.work.SetPaused(yielded)
	}
}

// next takes what is there, at most limit. What must be alone comes alone; what has
// gone stale while it waited is dropped.
func (s *source) next(limit int) []*consume.Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*consume.Delivery
	for len(s.ready) > 0 && len(out) < limit && !s.stopped {
		h := s.ready[0]
		switch {
		case h.Session.Stale(): // over sees to it
			return out
		case h.Settled != nil && len(out) > 0:
			return out
		default:
			out = append(out, h)
			s.given[h] = struct{}{}
		}
		s.ready[0] = nil
		s.ready = s.ready[1:]
		if h.Settled != nil {
			s.lonely = h
			return out
		}
	}
	return out
}

// delivery is what the engine sees of a message.
func (s *source) delivery(h *consume.Delivery) *core.Delivery {
	return &core.Delivery{
		Body:    bytes.Clone(h.Body), // a handler that writes into its payload must not change what is stored again
		Headers: message.ForeignHeaders(h.Headers),
		ID:      h.MessageId,
		Found:   s.found(h),
		Charged: isCharged(h),
		Lost:    h.Session.Lost,
		Native:  h,
	}
}

// found is what the engine hears of that. After a classic queue's node was restarted,
// all its messages say that they were delivered before: more in a row than a few
// crashed workers can have held are no suspects.
func (s *source) found(h *consume.Delivery) core.Count {
	found := s.counted(h)
	switch {
	case !h.Redelivered:
		s.row = 0
	case found.N == redelivery.Unknown:
		if s.row++; s.row > maxRow*s.prefetch() {
			found.N = 1
		}
	}
	return found
}

// maxRow is how many workers' prefetched messages may all be suspects.
const maxRow = 4

// Capabilities implements core.Source.
func (s *source) Capabilities() core.Capabilities { return s.caps }

// Stop implements core.Source: the consumer is cancelled, and what it had been sent
// and nobody has seen goes back, for others to take. Where it would lose its place it
// waits for Close.
func (s *source) Stop(ctx context.Context) error {
	err := s.quieten(ctx)
	if !s.holdsBack() {
		s.giveBack()
	}
	return err
}

// giveBack returns to the queue what the engine has not been given.
func (s *source) giveBack() {
	s.mu.Lock()
	back := s.ready
	s.ready = nil
	s.mu.Unlock()
	s.spare(back, s.retain)
}

// holdsBack says whether what is given back waits for the end of the channel: that
// keeps every place. A single active consumer keeps its queue until then.
func (s *source) holdsBack() bool { return !s.requeues || s.topology.SingleActive }

// quieten makes nothing more come.
func (s *source) quieten(ctx context.Context) error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	return s.work.Stop(ctx)
}

// Close implements core.Source.
func (s *source) Close(ctx context.Context) error {
	s.closing.Do(func() {
		defer s.driver.open.remove(s)
		err := s.quieten(ctx)
		s.failed = errors.Join(err, s.releaseAll(ctx), s.releaseLast(ctx))
		s.end(ctx)
	})
	return s.failed
}

// releaseAll gives back what the engine has not settled and waits for every
// settlement under way, at most until ctx ends. What keeps its count when it is
// returned is left to the end of the channel, which returns it in order.
func (s *source) releaseAll(ctx context.Context) error {
	s.mu.Lock()
	left := s.ready
	s.ready = nil
	for h := range s.given {
		left = append(left, h)
	}
	clear(s.given)
	s.mu.Unlock()
	slices.SortFunc(left, sent)
	var mu sync.Mutex
	var failed error
	for _, h := range left {
		switch {
		case h.Settling.Load():
			continue
		case s.mayRequeue(h):
			s.driver.pardons.Returned(s.binding.Queue, &h.Delivery)
			continue
		}
		s.release(h, nil, func(err error) {
			if err != nil && !errors.Is(err, core.ErrStale) { // stale: the broker has it
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			}
		})
	}
	select {
	case <-s.busy.Zero():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	mu.Lock()
	defer mu.Unlock()
	return failed
}

// releaseLast makes sure that the queue has carried out what was settled, and gives back
// what is delivered by that: it may have come back a moment ago, and twice makes a suspect.
func (s *source) releaseLast(ctx context.Context) error {
	defer s.consuming.KillAfter(ctx)()
	taken := s.work.Flush()
	s.mu.Lock()
	s.ready = taken
	s.mu.Unlock()
	return s.releaseAll(ctx)
}

// end frees everything that open made.
func (s *source) end(ctx context.Context) {
	if s.stopMonitors != nil {
		s.stopMonitors()
		defer s.monitors.Wait() // closing the links ends their calls
	}
	if s.delays != nil {
		s.delays.Close(ctx)
	}
	for _, p := range []*confirm.Publisher{s.back, s.buried} {
		if p != nil {
			p.Close(ctx)
		}
	}
	if s.work != nil {
		s.work.Close(ctx)
	}
	for _, l := range []*broker.Link{s.consuming, s.publishing} {
		if l != nil {
			l.Close(ctx)
		}
	}
	<-s.busy.Zero() // whatever was under way has failed by now
}
