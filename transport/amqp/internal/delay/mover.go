package delay

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
)

// movePause is the wait before a failed move is retried.
const movePause = time.Second

// mover routes the deliveries of delayed jobs. A due job goes to the job queue, and one
// with a tier or more to wait goes back to the store. The rest stay unacknowledged in
// memory until they are due. Each move is a confirmed publish followed by an ack. It is
// safe for concurrent use.
type mover struct {
	store  *Store
	queue  string // the work queue
	work   *confirm.Publisher
	window *tier.Window[*consume.Delivery]
	busy   notify.Pending // moves under way
	jobs   atomic.Int64   // held or on their way, and not settled
	bytes  atomic.Int64   // memory of those jobs
	kept   atomic.Int64   // held by keep
	// onRemoved is called when a job is no longer held.
	onRemoved func()
	// onMove receives the result of each move.
	onMove func(error)
	// late receives the lateness of each job that reaches the job queue.
	late func(time.Duration)

	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
}

func newMover(store *Store, queue string, work *confirm.Publisher, onRemoved func(), onMove func(error), late func(time.Duration)) *mover {
	m := &mover{store: store, queue: queue, work: work, onRemoved: onRemoved, onMove: onMove, late: late, done: make(chan struct{})}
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

// accept takes a delivery over.
func (m *mover) accept(h *consume.Delivery) {
	m.enter(h)
	m.take(h)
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

// putOff sends an early job back to the store.
func (m *mover) putOff(h *consume.Delivery, due time.Time, left time.Duration) {
	m.enter(h)
	m.postpone(h, due, left)
}

func (m *mover) enter(h *consume.Delivery) {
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

// load is how many jobs are unsettled, and how much memory they take.
func (m *mover) load() (jobs int, bytes int64) { return int(m.jobs.Load()), m.bytes.Load() }

// take holds a job, or sends it to where it has to wait.
func (m *mover) take(h *consume.Delivery) {
	if err := fault.At(fault.AMQPDelayHeld); err != nil {
		m.window.Add(time.Now().Add(movePause), h)
		return
	}
	due := message.Due(&h.Delivery)
	left := time.Until(due)
	if left <= 0 || m.store.soon(left) {
		m.window.Add(due, h)
		return
	}
	m.postpone(h, due, left)
}

// postpone sends a job to where it has to wait.
func (m *mover) postpone(h *consume.Delivery, due time.Time, left time.Duration) {
	m.store.send(m.request(h, func() {}), due, left)
}

// move is called by the window for due jobs and for retries of failed moves.
func (m *mover) move(batch []*consume.Delivery) {
	requests := make([]*confirm.Request, 0, len(batch))
	for _, h := range batch {
		due := message.Due(&h.Delivery)
		if time.Now().Before(due) {
			m.take(h)
			continue
		}
		p := m.request(h, func() { m.arrived(due) })
		p.Key = m.queue
		requests = append(requests, p)
	}
	m.work.Send(requests...)
}

// arrived notes that a job has reached the work queue.
func (m *mover) arrived(due time.Time) {
	if !due.IsZero() {
		m.late(time.Since(due))
	}
}

// request copies a held job without its due time and the broker's headers.
func (m *mover) request(h *consume.Delivery, stored func()) *confirm.Request {
	m.busy.Add(1)
	return &confirm.Request{Msg: message.Copy(&h.Delivery, h.Body), Cancel: h.Session.Lost, Done: m.moved(h, stored)}
}

// moved returns the callback for a move's confirm.
func (m *mover) moved(h *consume.Delivery, stored func()) func(error) {
	return func(err error) {
		if err == nil {
			err = fault.At(fault.AMQPDelayMoved)
		}
		switch {
		case h.Session.Stale(): // the broker has it still, so if it was stored, it comes twice
			m.onMove(nil) // the next holder reports any failure
			m.remove(h)
			m.busy.Add(-1)
		case err != nil:
			m.onMove(err)
			m.window.Add(time.Now().Add(movePause), h)
			m.busy.Add(-1)
		default:
			stored()
			m.onMove(nil)
			h.Ack(func(error) { // an error means that it comes twice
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
	m.onMove(nil) // the job that failed to move may be among them
}

// close waits for moves in flight until ctx ends. Held jobs stay at the broker.
func (m *mover) close(ctx context.Context) {
	m.cancel()
	<-m.done
	select {
	case <-m.busy.Zero():
	case <-ctx.Done():
	}
}
