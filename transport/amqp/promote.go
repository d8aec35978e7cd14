package amqp

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
)

// The due store is consumed by lanes, each a channel with a window of its own, since a
// broker looks through all of a channel's unsettled messages for each that is settled
// out of order. There is one to begin with, and its window is small, since nobody tells
// how large the next jobs are. When all lanes are full their windows grow, and then
// another is added, as long as what is held then will fit into heldBytes if it is like
// what is held now. Where it was not, and takes half as much again, windows are as small
// as at the beginning; when nothing is held, one lane is left.
const (
	laneFirst  = 32 // jobs of all lanes together, to begin with
	laneGrowth = 4
	laneWindow = 1280 // jobs of one lane at most
	maxLanes   = 16
	heldBytes  = 48 << 20
)

// promoter is a source's part in its queue's delayed jobs: it stores them, and it
// consumes the due store and moves its jobs on. All sources of a queue share the due
// store.
type promoter struct {
	*delays
	source *source
	mover  *mover

	mu     sync.Mutex
	lanes  []*consume.Subscription
	spare  []*consume.Subscription // lanes that consume no more and are closed once they are settled
	window int                     // of each lane
	most   int64                   // bytes that may be held; heldBytes
	closed bool
	add    bool // a lane is being added

	changing sync.WaitGroup // lanes that are added or closed
}

// openPromoter declares what delayed jobs need and consumes the due store.
func (s *source) openPromoter(ctx context.Context) (*promoter, error) {
	p := &promoter{source: s, window: laneFirst, most: heldBytes, delays: newDelays(newPlaces(s.topology), s.publishing, s.options.ConfirmTimeout)}
	p.mover = newMover(p.delays, s.topology.queue, s.back, p.fit,
		func(err error) { s.health.report(partMove, err) },
		func(late time.Duration) {
			s.health.notices.Event(&core.Event{Kind: core.EventDelayLate, N: 1, Wait: late})
		})
	if err := p.open(ctx); err != nil {
		p.close(ctx)
		return nil, err
	}
	return p, nil
}

func (p *promoter) open(ctx context.Context) error {
	s := p.source
	if s.options.Delay != DelayTTL {
		err := p.openLane(ctx, p.places.declare, p.told)
		p.fit() // it may be full already
		return err
	}
	_, limits := p.places.support() // and it has no due store
	for _, limit := range limits {
		s.log.Warn("delays are weaker than asked for", "queue", s.binding.Queue, "limit", limit)
	}
	c, err := s.consuming.Wait(ctx)
	if err != nil {
		return err
	}
	return p.places.declare(c)
}

// openLane consumes the due store by one more channel.
func (p *promoter) openLane(ctx context.Context, prepare func(*broker.Conn) error, told func(error)) error {
	lane := &consume.Subscription{
		Link: p.source.consuming, Queue: p.source.topology.dueStore(), Name: nameOf(p.source.binding, "delays"),
		Quorum:   p.source.options.QueueType == QueueQuorum,
		Prefetch: p.prefetch,
		Prepare:  prepare, Deliver: p.deliver, OnSessionEnd: p.over, OnState: told,
	}
	if err := lane.Start(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	p.lanes = append(p.lanes, lane)
	p.mu.Unlock()
	return nil
}

// prefetch is the window of each lane.
func (p *promoter) prefetch() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window
}

// over forgets what a lane's session has held. What comes after it may be larger.
func (p *promoter) over(ended *consume.Session) {
	p.mover.drop(ended)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window = p.smallLocked()
}

// smallLocked is the smallest window.
func (p *promoter) smallLocked() int { return laneFirst / max(len(p.lanes), 1) }

// deliver takes what a lane reads.
func (p *promoter) deliver(h *consume.Delivery) {
	p.mover.accept(h)
	p.fit()
}

// fit lets windows and lanes grow, or shrink, to what is held.
func (p *promoter) fit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs, bytes := p.mover.load()
	n := len(p.lanes)
	p.closeSpentLocked()
	switch {
	case p.add || p.closed || n == 0:
	case jobs == 0 && n > 1:
		p.retireLocked()
	case bytes > p.most+p.most/2:
		p.resizeLocked(p.smallLocked())
	case jobs < n*p.window:
	case p.window < laneWindow:
		each := max(bytes/int64(jobs), heldSize)
		room := int((p.most-bytes)/each) / n
		if w := min(room, laneGrowth*p.window, laneWindow); w >= 2*p.window || w == laneWindow { // else it is not worth it
			p.resizeLocked(w)
		}
	case n < maxLanes && bytes/int64(n)*int64(n+1) <= p.most:
		p.addLocked()
	}
}

// resizeLocked gives all lanes another window.
func (p *promoter) resizeLocked(window int) {
	if window == p.window {
		return
	}
	p.window = window
	for _, lane := range p.lanes {
		lane.Resize()
	}
}

// addLocked adds a lane.
func (p *promoter) addLocked() {
	p.add = true
	p.changing.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
		defer cancel()
		err := p.openLane(ctx, func(*broker.Conn) error { return nil }, func(error) {})
		p.mu.Lock()
		p.add = false
		p.mu.Unlock()
		if err == nil { // else whatever is delivered or leaves next tries again
			p.fit()
		}
	})
}

// retireLocked lets all lanes but the first consume no more. One is closed when it is
// settled: what is being moved would come twice.
func (p *promoter) retireLocked() {
	idle := p.lanes[1:]
	p.lanes = p.lanes[:1:1]
	p.spare = append(p.spare, idle...)
	p.changing.Go(func() {
		for _, lane := range idle {
			ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
			_ = lane.Stop(ctx) // a lane that goes on is no spent one yet
			cancel()
		}
		p.fit()
	})
}

// closeSpentLocked closes the spare lanes that are settled.
func (p *promoter) closeSpentLocked() {
	if p.closed {
		return
	}
	p.spare = slices.DeleteFunc(p.spare, func(lane *consume.Subscription) bool {
		spent := lane.Drained()
		if spent {
			p.changing.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
				defer cancel()
				lane.Close(ctx)
			})
		}
		return spent
	})
}

// told hears how the first lane does. Receive says when it has given up.
func (p *promoter) told(err error) {
	p.source.health.report(partDelay, err)
	if core.IsSetup(err) {
		notify.Wake(p.source.arrived)
	}
}

// early stores a job again that has reached the work queue before it is due. It
// says whether h was one.
func (p *promoter) early(h *consume.Delivery) bool {
	due := message.Due(&h.Delivery)
	if due.IsZero() || h.Settled != nil {
		return false
	}
	left := time.Until(due)
	if left <= 0 {
		if !h.Redelivered { // then it was told
			p.mover.late(-left)
		}
		return false
	}
	if p.places.soon(left) && p.mover.keep(h, p.source.prefetch()/2) {
		return true
	}
	p.mover.putOff(h, due, left)
	return true
}

// failure is why the due store is not consumed any more; nil = it is.
func (p *promoter) failure() error {
	for _, lane := range p.all() {
		if err := lane.Failure(); err != nil {
			return err
		}
	}
	return nil
}

// all are the lanes that are open, spare ones too.
func (p *promoter) all() []*consume.Subscription {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Concat(p.lanes, p.spare)
}

// close ends moving; what is held stays with the broker.
func (p *promoter) close(ctx context.Context) {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.changing.Wait()
	for _, lane := range p.all() {
		_ = lane.Stop(ctx) // close says the same
	}
	p.mover.close(ctx)
	for _, lane := range p.all() {
		lane.Close(ctx)
	}
	p.delays.close(ctx)
}
