package delay

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// moveRetryDelay is the wait before a failed move is retried.
const moveRetryDelay = time.Second

// mover routes the deliveries of delayed jobs. A due job goes to the job queue, and one
// with a tier or more to wait goes back to the store. The rest stay unacknowledged in
// memory until they are due. Each move is a confirmed publish followed by an ack. It is
// safe for concurrent use.
type mover struct {
	config Config
	window *tier.Window[*consume.Delivery]
	busy   notify.Pending // moves in flight
	// jobs counts the unacknowledged jobs, which are held or being moved. bytes estimates their memory.
	jobs  atomic.Int64
	bytes atomic.Int64
	// kept counts those of the jobs that keep has accepted.
	kept atomic.Int64
	// onRemoved is called when a job is no longer held.
	onRemoved func()

	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
}

func newMover(c Config, onRemoved func()) *mover {
	m := &mover{config: c, onRemoved: onRemoved, done: make(chan struct{})}
	m.window = tier.NewWindow(m.move)
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	go func() {
		defer close(m.done)
		m.window.Run(ctx)
	}()
	return m
}

// heldSize estimates the memory of a held job besides its body.
const heldSize = 1 << 10

// accept takes ownership of a delivery.
func (m *mover) accept(h *consume.Delivery) {
	m.track(h)
	m.route(h)
}

// keep holds a job that a host with a faster clock has moved to the job queue too early. In
// the delay queue it would circle through that host until due. keep returns false once
// limit jobs are held, which leaves prefetch for runnable jobs.
func (m *mover) keep(h *consume.Delivery, limit int) bool {
	if int(m.kept.Add(1)) > limit {
		m.kept.Add(-1)
		return false
	}
	h.Early = true
	m.accept(h)
	return true
}

func (m *mover) track(h *consume.Delivery) {
	m.jobs.Add(1)
	m.bytes.Add(int64(len(h.Body) + heldSize))
}

// remove stops accounting for a settled or stale job.
func (m *mover) remove(h *consume.Delivery) {
	if h.Early {
		m.kept.Add(-1)
	}
	m.jobs.Add(-1)
	m.bytes.Add(-int64(len(h.Body) + heldSize))
	m.onRemoved()
}

// load returns the number and memory of the unacknowledged jobs.
func (m *mover) load() (jobs int, bytes int64) { return int(m.jobs.Load()), m.bytes.Load() }

// route holds a job that is due soon, and postpones any other.
func (m *mover) route(h *consume.Delivery) {
	if err := fault.At(fault.AMQPDelayHeld); err != nil {
		m.window.Add(time.Now().Add(moveRetryDelay), h)
		return
	}
	due := message.Due(&h.Delivery)
	left := time.Until(due)
	if left <= 0 || m.config.Store.soon(left) {
		m.window.Add(due, h)
		return
	}
	m.postpone(h, due, left)
}

// postpone sends a job back to the store.
func (m *mover) postpone(h *consume.Delivery, due time.Time, left time.Duration) {
	m.config.Store.send(m.request(h, func() {}), due, left)
}

// move is called by the window for due jobs and for retries of failed moves.
func (m *mover) move(batch []*consume.Delivery) {
	requests := make([]*confirm.Request, 0, len(batch))
	for _, h := range batch {
		due := message.Due(&h.Delivery)
		if time.Now().Before(due) {
			m.route(h)
			continue
		}
		p := m.request(h, func() { m.reportLateness(due) })
		p.Key = m.config.Store.topology.Jobs()
		requests = append(requests, p)
	}
	m.config.Publisher.Send(requests...)
}

func (m *mover) reportLateness(due time.Time) {
	if !due.IsZero() {
		m.config.OnLate(time.Since(due))
	}
}

// request copies a held job without its due time and the broker's headers.
func (m *mover) request(h *consume.Delivery, stored func()) *confirm.Request {
	m.busy.Add(1)
	return &confirm.Request{Msg: message.Unchanged(&h.Delivery), Cancel: h.Session.Lost, Done: m.moved(h, stored)}
}

// moved returns the callback for a move's confirm.
func (m *mover) moved(h *consume.Delivery, stored func()) func(error) {
	return func(err error) {
		if err == nil {
			err = fault.At(fault.AMQPDelayMoved)
		}
		switch {
		case h.Session.Stale(): // the broker redelivers it, so a stored copy is a duplicate
			m.config.OnMove(nil) // the job's next owner reports any failure
			m.remove(h)
			m.busy.Add(-1)
		case err != nil:
			m.config.OnMove(err)
			m.window.Add(time.Now().Add(moveRetryDelay), h)
			m.busy.Add(-1)
		default:
			stored()
			m.config.OnMove(nil)
			h.Ack(func(error) { // a failed ack only causes a duplicate
				m.remove(h)
				m.busy.Add(-1)
			})
		}
	}
}

// drop forgets the jobs of an ended session, which the broker redelivers.
func (m *mover) drop(ended *consume.Session) {
	for _, h := range m.window.Drop(func(h *consume.Delivery) bool { return h.Session == ended }) {
		m.remove(h)
	}
	m.config.OnMove(nil) // the job that failed to move may be among them
}

// close waits for moves in flight until ctx ends. Held jobs stay at the broker.
func (m *mover) close(ctx context.Context) {
	m.cancel()
	<-m.done
	notify.Wait(ctx, m.busy.Zero())
}
