package amqp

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

// movePause is how long a job waits whose move has failed.
const movePause = time.Second

// mover takes over deliveries that are not due and brings each to where it belongs
// by now: a job that is due to the work queue, one with a tier or more to wait back
// to the delays; the rest it holds, unsettled, until they are due. Every move is a
// confirmed publish and then an ack; one that failed is tried again. One goroutine
// runs it. The methods are safe for concurrent use.
type mover struct {
	delays *delays
	queue  string // the work queue
	work   *confirm.Publisher
	window *tier.Window[*consume.Delivery]
	busy   notify.Pending // moves under way
	jobs   atomic.Int64   // held or on their way, and not settled
	bytes  atomic.Int64   // of them
	kept   atomic.Int64   // of them, that came from the work queue
	// less hears that fewer jobs are held, from any goroutine.
	less func()
	// told hears nil when a move succeeds and an error when it fails.
	told func(error)
	// late hears how late a job has reached the work queue.
	late func(time.Duration)

	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
}

func newMover(d *delays, queue string, work *confirm.Publisher, less func(), told func(error), late func(time.Duration)) *mover {
	m := &mover{delays: d, queue: queue, work: work, less: less, told: told, late: late, done: make(chan struct{})}
	m.window = tier.NewWindow(m.move)
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	go func() {
		defer close(m.done)
		m.window.Run(ctx)
	}()
	return m
}

// heldSize is about what one held job takes beside its body.
const heldSize = 1 << 10

// accept takes a delivery over.
func (m *mover) accept(h *consume.Delivery) {
	m.enter(h)
	m.take(h)
}

// keep takes a delivery of the work queue over that is due soon and came early: the
// clock of whoever moved it is ahead of ours, and in the due store it would come to
// the same host again, round and round until it is due. false: most are kept already,
// and more would leave no room for jobs that can run.
func (m *mover) keep(h *consume.Delivery, most int) bool {
	if int(m.kept.Add(1)) > most {
		m.kept.Add(-1)
		return false
	}
	h.Early = true
	m.accept(h)
	return true
}

// putOff takes a delivery over that is due at due, in left, and must not be held.
func (m *mover) putOff(h *consume.Delivery, due time.Time, left time.Duration) {
	m.enter(h)
	m.postpone(h, due, left)
}

func (m *mover) enter(h *consume.Delivery) {
	m.jobs.Add(1)
	m.bytes.Add(int64(len(h.Body) + heldSize))
}

// left ends the books on a job that was settled, or is stale.
func (m *mover) left(h *consume.Delivery) {
	if h.Early {
		m.kept.Add(-1)
	}
	m.jobs.Add(-1)
	m.bytes.Add(-int64(len(h.Body) + heldSize))
	m.less()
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
	if left <= 0 || m.delays.places.soon(left) {
		m.window.Add(due, h)
		return
	}
	m.postpone(h, due, left)
}

// postpone sends a job to where it has to wait.
func (m *mover) postpone(h *consume.Delivery, due time.Time, left time.Duration) {
	m.delays.send(m.parcel(h, func() {}), due, left)
}

// move is the window's: these jobs are due, or an earlier move of theirs has failed.
func (m *mover) move(batch []*consume.Delivery) {
	parcels := make([]*confirm.Request, 0, len(batch))
	for _, h := range batch {
		due := message.Due(&h.Delivery)
		if time.Now().Before(due) {
			m.take(h)
			continue
		}
		p := m.parcel(h, func() { m.arrived(due) })
		p.Key = m.queue
		parcels = append(parcels, p)
	}
	m.work.Send(parcels...)
}

// arrived notes that a job has reached the work queue.
func (m *mover) arrived(due time.Time) {
	if !due.IsZero() {
		m.late(time.Since(due))
	}
}

// parcel is a copy of a held job on its way. What the broker wrote into it while it
// waited, and when it is due, stays behind.
func (m *mover) parcel(h *consume.Delivery, stored func()) *confirm.Request {
	m.busy.Add(1)
	return &confirm.Request{Msg: message.Copy(&h.Delivery, h.Body), Cancel: h.Session.Lost, Done: m.moved(h, stored)}
}

// moved is what follows a move's publish.
func (m *mover) moved(h *consume.Delivery, stored func()) func(error) {
	return func(err error) {
		if err == nil {
			err = fault.At(fault.AMQPDelayMoved)
		}
		switch {
		case h.Session.Stale(): // the broker has it still, so if it was stored, it comes twice
			m.told(nil) // whoever gets it says more
			m.left(h)
			m.busy.Add(-1)
		case err != nil:
			m.told(err)
			m.window.Add(time.Now().Add(movePause), h)
			m.busy.Add(-1)
		default:
			stored()
			m.told(nil)
			h.Ack(func(error) { // an error means that it comes twice
				m.left(h)
				m.busy.Add(-1)
			})
		}
	}
}

// drop forgets what an ended session has delivered: it comes again.
func (m *mover) drop(ended *consume.Session) {
	for _, h := range m.window.Drop(func(h *consume.Delivery) bool { return h.Session == ended }) {
		m.left(h)
	}
	m.told(nil) // what could not be moved may have been among it
}

// close ends moving and waits for what is under way, at most until ctx ends. What
// is held stays with the broker.
func (m *mover) close(ctx context.Context) {
	m.cancel()
	<-m.done
	select {
	case <-m.busy.Zero():
	case <-ctx.Done():
	}
}
