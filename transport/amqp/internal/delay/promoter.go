package delay

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// The delay queue is consumed on several channels, called lanes, because the broker scans a
// channel's unacknowledged messages for each out-of-order ack. AMQP cannot limit prefetch
// by size, so one lane starts with a small window. Full windows grow, and then lanes are
// added, while the estimated memory stays below heldBytes. At 1.5 times that, the windows
// shrink to their initial size. When nothing is held, one lane remains.
const (
	InitialPrefetch = 32 // jobs of all lanes together, to begin with
	laneGrowth      = 4
	MaxLanePrefetch = 1280 // jobs of one lane at most
	maxLanes        = 16
	heldBytes       = 48 << 20
)

// Config connects a Promoter to its source. The callbacks may run on any goroutine.
type Config struct {
	Store     *Store              // the promoter closes it
	Link      *broker.Link        // for consuming
	Name      string              // consumer name shown by the broker
	Publisher *confirm.Publisher  // to the job queue
	OnState   func(error)         // receives nil while the delay queue is consumed
	OnMove    func(error)         // receives the result of each move
	OnLate    func(time.Duration) // receives the lateness of each due job
}

// Promoter consumes the delay queue and moves its jobs on. All workers of a queue share
// that work. It is safe for concurrent use.
type Promoter struct {
	*Store
	config Config
	mover  *mover

	mu       sync.Mutex
	lanes    []*consume.Subscription
	spare    []*consume.Subscription // stopped lanes with unsettled jobs
	window   int                     // prefetch of each lane
	maxBytes int64
	closed   bool
	add      bool // a lane is being added

	changing sync.WaitGroup // lanes being added or closed
}

// OpenPromoter declares the delay objects and starts consuming.
func OpenPromoter(ctx context.Context, c Config) (*Promoter, error) {
	p := &Promoter{Store: c.Store, config: c, window: InitialPrefetch, maxBytes: heldBytes}
	p.mover = newMover(c.Store, p.topology.Queue, c.Publisher, p.fit, c.OnMove, c.OnLate)
	if err := p.open(ctx); err != nil {
		p.Close(ctx)
		return nil, err
	}
	return p, nil
}

func (p *Promoter) open(ctx context.Context) error {
	if p.topology.Delay != topology.DelayTTL { // which has no delay queue
		err := p.openLane(ctx, p.topology.DeclareDelays, p.config.OnState)
		p.fit() // it may be full already
		return err
	}
	c, err := p.config.Link.Wait(ctx)
	if err != nil {
		return err
	}
	return p.topology.DeclareDelays(c)
}

// openLane consumes the delay queue on one more channel.
func (p *Promoter) openLane(ctx context.Context, prepare func(*broker.Conn) error, onState func(error)) error {
	lane := &consume.Subscription{
		Link: p.config.Link, Queue: p.topology.DelayQueue(), Name: p.config.Name,
		Quorum:   p.topology.QueueType == topology.Quorum,
		Prefetch: p.Prefetch,
		Prepare:  prepare, Deliver: p.deliver, OnSessionEnd: p.onSessionEnd, OnState: onState,
	}
	if err := lane.Start(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	p.lanes = append(p.lanes, lane)
	p.mu.Unlock()
	return nil
}

// Prefetch returns the window of each lane.
func (p *Promoter) Prefetch() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window
}

// onSessionEnd drops the session's jobs and resets the window, since the next jobs may be
// larger.
func (p *Promoter) onSessionEnd(ended *consume.Session) {
	p.mover.drop(ended)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window = p.smallLocked()
}

// smallLocked is the smallest window.
func (p *Promoter) smallLocked() int { return InitialPrefetch / max(len(p.lanes), 1) }

// deliver receives a delivery from a lane.
func (p *Promoter) deliver(h *consume.Delivery) {
	p.mover.accept(h)
	p.fit()
}

// fit adjusts windows and lanes to the held jobs.
func (p *Promoter) fit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs, bytes := p.mover.load()
	n := len(p.lanes)
	p.closeSpentLocked()
	switch {
	case p.add || p.closed || n == 0:
	case jobs == 0 && n > 1:
		p.retireLocked()
	case bytes > p.maxBytes+p.maxBytes/2:
		p.resizeLocked(p.smallLocked())
	case jobs < n*p.window:
	case p.window < MaxLanePrefetch:
		each := max(bytes/int64(jobs), heldSize)
		room := int((p.maxBytes-bytes)/each) / n
		if w := min(room, laneGrowth*p.window, MaxLanePrefetch); w >= 2*p.window || w == MaxLanePrefetch { // else it is not worth it
			p.resizeLocked(w)
		}
	case n < maxLanes && bytes/int64(n)*int64(n+1) <= p.maxBytes:
		p.addLocked()
	}
}

// resizeLocked gives all lanes another window.
func (p *Promoter) resizeLocked(window int) {
	if window == p.window {
		return
	}
	p.window = window
	for _, lane := range p.lanes {
		lane.Resize()
	}
}

// addLocked adds a lane.
func (p *Promoter) addLocked() {
	p.add = true
	p.changing.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
		defer cancel()
		err := p.openLane(ctx, func(*broker.Conn) error { return nil }, func(error) {})
		p.mu.Lock()
		p.add = false
		p.mu.Unlock()
		if err == nil { // otherwise the next fit tries again
			p.fit()
		}
	})
}

// retireLocked stops all lanes but the first. They stay open until their moves are
// acknowledged, to avoid duplicates.
func (p *Promoter) retireLocked() {
	idle := p.lanes[1:]
	p.lanes = p.lanes[:1:1]
	p.spare = append(p.spare, idle...)
	p.changing.Go(func() {
		for _, lane := range idle {
			ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
			_ = lane.Stop(ctx) // on a timeout the lane stays in spare
			cancel()
		}
		p.fit()
	})
}

// closeSpentLocked closes the spare lanes that are settled.
func (p *Promoter) closeSpentLocked() {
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

// SetMemoryLimit replaces the default limit for held jobs.
func (p *Promoter) SetMemoryLimit(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.maxBytes = bytes
}

// Held returns the jobs that wait in memory.
func (p *Promoter) Held() (held []*consume.Delivery) {
	p.mover.window.Drop(func(h *consume.Delivery) bool {
		held = append(held, h)
		return false
	})
	return held
}

// Len returns the number of jobs that wait in memory.
func (p *Promoter) Len() int { return p.mover.window.Len() }

// Lanes returns the number of open lanes.
func (p *Promoter) Lanes() int { return len(p.all()) }

// Drop forgets the jobs that TakeEarly took from an ended session.
func (p *Promoter) Drop(ended *consume.Session) { p.mover.drop(ended) }

// TakeEarly takes over a delivery from the job queue if it is not due yet, and reports
// whether it did. At most limit such jobs are held in memory.
func (p *Promoter) TakeEarly(h *consume.Delivery, limit int) bool {
	due := message.Due(&h.Delivery)
	if due.IsZero() || h.Settled != nil {
		return false
	}
	left := time.Until(due)
	if left <= 0 {
		if !h.Redelivered { // reported on the first delivery only
			p.mover.late(-left)
		}
		return false
	}
	if p.soon(left) && p.mover.keep(h, limit) {
		return true
	}
	p.mover.putOff(h, due, left)
	return true
}

// Failure returns the error that stopped consuming permanently, or nil.
func (p *Promoter) Failure() error { return p.all().Failure() }

// all are the lanes that are open, spare ones too.
func (p *Promoter) all() consume.Group {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Concat(p.lanes, p.spare)
}

// Close stops moving jobs. Held jobs stay at the broker.
func (p *Promoter) Close(ctx context.Context) {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.changing.Wait()
	for _, lane := range p.all() {
		_ = lane.Stop(ctx)
	}
	p.mover.close(ctx)
	for _, lane := range p.all() {
		lane.Close(ctx)
	}
	p.Store.Close(ctx)
}
