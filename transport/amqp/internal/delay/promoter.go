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

// The delay queue is consumed on several channels, because the broker scans a channel's
// unacknowledged messages for each out-of-order ack.
//
// AMQP cannot limit prefetch by size, so one channel starts with a small prefetch window. Full
// windows grow, and then channels are added, while the estimated memory stays below heldBytes. At
// 1.5 times that, the windows shrink to their initial size. When nothing is held, one channel
// remains.
const (
	InitialPrefetch    = 32 // total of all channels
	prefetchGrowth     = 4
	MaxChannelPrefetch = 1280
	maxChannels        = 16
	heldBytes          = 48 << 20
)

// Config connects a Promoter to its source. The callbacks may run on any goroutine.
type Config struct {
	Store *Store // the promoter closes it
	// Link is the connection on which the delay queue is consumed.
	Link *broker.Link
	Name string // consumer name shown by the broker
	// Publisher sends due jobs to the job queue.
	Publisher *confirm.Publisher
	OnState   func(error)         // receives nil while the delay queue is consumed
	OnMove    func(error)         // receives the result of each move
	OnLate    func(time.Duration) // receives the lateness of each due job
}

// Promoter consumes the delay queue and moves each job to its next tier or the job queue. All
// workers of a queue share that work. It is safe for concurrent use.
type Promoter struct {
	*Store
	config Config
	mover  *mover

	mu       sync.Mutex
	channels []*consume.Subscription
	// retired has the channels whose consumers are cancelled. Each stays open until its jobs are acknowledged.
	retired  []*consume.Subscription
	window   int // prefetch of each channel
	maxBytes int64
	closed   bool
	adding   bool // a channel is being added

	changing sync.WaitGroup // channels being added or closed
}

// OpenPromoter declares the delay objects and starts consuming.
func OpenPromoter(ctx context.Context, c Config) (*Promoter, error) {
	p := &Promoter{Store: c.Store, config: c, window: InitialPrefetch, maxBytes: heldBytes}
	p.mover = newMover(c, p.fit)
	if err := p.open(ctx); err != nil {
		p.Close(ctx)
		return nil, err
	}
	return p, nil
}

func (p *Promoter) open(ctx context.Context) error {
	// DelayTTL has no delay queue to consume.
	if p.topology.Delay != topology.DelayTTL {
		err := p.openChannel(ctx, p.topology.DeclareDelays, p.config.OnState)
		p.fit() // the first window may be full already
		return err
	}
	c, err := p.config.Link.Wait(ctx)
	if err != nil {
		return err
	}
	return p.topology.DeclareDelays(c)
}

// openChannel consumes the delay queue on one more channel.
func (p *Promoter) openChannel(ctx context.Context, prepare func(*broker.Conn) error, onState func(error)) error {
	channel := &consume.Subscription{
		Link: p.config.Link, Queue: p.topology.DelayQueue(), Name: p.config.Name,
		Quorum:   p.topology.QueueType == topology.Quorum,
		Prefetch: p.Prefetch,
		Prepare:  prepare, Deliver: p.deliver, OnSessionEnd: p.onSessionEnd, OnState: onState,
	}
	if err := channel.Start(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	p.channels = append(p.channels, channel)
	p.mu.Unlock()
	return nil
}

// Prefetch returns the window of each channel.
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
	p.window = p.minWindowLocked()
}

func (p *Promoter) minWindowLocked() int { return InitialPrefetch / max(len(p.channels), 1) }

func (p *Promoter) deliver(h *consume.Delivery) {
	p.mover.accept(h)
	p.fit()
}

// fit adjusts windows and channels to the held jobs.
func (p *Promoter) fit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs, bytes := p.mover.load()
	n := len(p.channels)
	p.closeDrainedLocked()
	if p.adding || p.closed || n == 0 {
		return
	}
	windowsFull := jobs >= n*p.window
	switch {
	case jobs == 0 && n > 1:
		p.retireLocked()
	case bytes > p.maxBytes+p.maxBytes/2:
		p.resizeLocked(p.minWindowLocked())
	case windowsFull && p.window < MaxChannelPrefetch:
		each := max(bytes/int64(jobs), heldSize)
		room := int((p.maxBytes-bytes)/each) / n
		if w := min(room, prefetchGrowth*p.window, MaxChannelPrefetch); w >= 2*p.window || w == MaxChannelPrefetch { // a smaller step is not worth a new consumer
			p.resizeLocked(w)
		}
	case windowsFull && n < maxChannels && bytes/int64(n)*int64(n+1) <= p.maxBytes:
		p.addLocked()
	}
}

func (p *Promoter) resizeLocked(window int) {
	if window == p.window {
		return
	}
	p.window = window
	for _, channel := range p.channels {
		channel.Resize()
	}
}

func (p *Promoter) addLocked() {
	p.adding = true
	p.changing.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
		defer cancel()
		err := p.openChannel(ctx, func(*broker.Conn) error { return nil }, func(error) {})
		p.mu.Lock()
		p.adding = false
		p.mu.Unlock()
		if err == nil { // otherwise the next fit tries again
			p.fit()
		}
	})
}

// retireLocked stops all channels but the first. They stay open until their moves are
// acknowledged, to avoid duplicates.
func (p *Promoter) retireLocked() {
	idle := p.channels[1:]
	p.channels = p.channels[:1:1]
	p.retired = append(p.retired, idle...)
	p.changing.Go(func() {
		for _, channel := range idle {
			ctx, cancel := context.WithTimeout(context.Background(), broker.CallTimeout)
			// If Stop times out, the channel stays in p.retired and is closed later.
			_ = channel.Stop(ctx)
			cancel()
		}
		p.fit()
	})
}

// closeDrainedLocked closes the retired channels that have no unacknowledged jobs.
func (p *Promoter) closeDrainedLocked() {
	if p.closed {
		return
	}
	p.retired = slices.DeleteFunc(p.retired, func(channel *consume.Subscription) bool {
		drained := channel.Drained()
		if drained {
			// Each call has its own limit. A deadline here would close the connection under the running jobs.
			p.changing.Go(func() { channel.Close(context.Background()) })
		}
		return drained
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

// Channels returns the number of open channels.
func (p *Promoter) Channels() int { return len(p.all()) }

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
		// Lateness is reported only for the first delivery.
		if !h.Redelivered {
			p.config.OnLate(-left)
		}
		return false
	}
	if p.soon(left) && p.mover.keep(h, limit) {
		return true
	}
	p.mover.track(h)
	p.mover.postpone(h, due, left)
	return true
}

// Failure returns the error that stopped consuming permanently, or nil.
func (p *Promoter) Failure() error { return p.all().Failure() }

// all returns the active and retired channels.
func (p *Promoter) all() consume.Group {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Concat(p.channels, p.retired)
}

// Close stops moving jobs. Held jobs stay at the broker.
func (p *Promoter) Close(ctx context.Context) {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.changing.Wait()
	for _, channel := range p.all() {
		_ = channel.Stop(ctx)
	}
	p.mover.close(ctx)
	for _, channel := range p.all() {
		channel.Close(ctx)
	}
	p.Store.Close(ctx)
}
