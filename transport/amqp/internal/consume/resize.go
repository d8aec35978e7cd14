package consume

import (
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// A consumer's prefetch is fixed, and quorum queues have no channel-wide limit, so resizing
// replaces the consumer. The broker does not count the old consumer's deliveries against the
// new one. After Shrink the new consumer therefore gets only the room that is left, and is
// replaced again as room becomes free.

const (
	// fillTimeout limits the wait for a full window before a cancel.
	fillTimeout = 100 * time.Millisecond
	// maxRefills per second end a reduced window. Jobs then finish so often that the
	// surplus of a full window does not wait long.
	maxRefills = 5
)

// Resize applies a new Prefetch. It does not block.
func (s *Subscription) Resize() { notify.Wake(s.resized) }

// Shrink is Resize for a lower Prefetch that includes the deliveries already held.
func (s *Subscription) Shrink() {
	s.shrinking.Store(true)
	s.Resize()
}

// window is the resizing state of one session.
type window struct {
	reduced bool // the consumer's prefetch is below Prefetch
	// refills counts the replacements of a reduced consumer in the second that began at since.
	refills int
	since   time.Time
}

// refill counts a replacement of a reduced consumer.
func (w *window) refill() {
	if time.Since(w.since) > time.Second {
		w.refills = 0
		w.since = time.Now()
	}
	w.refills++
	w.reduced = w.refills <= maxRefills
}

// replace starts a new consumer in place of the current one. It returns no deliveries if
// the subscription is paused meanwhile, and false if the session must not consume again.
func (s *Subscription) replace(session *Session, deliveries <-chan amqp091.Delivery, w *window) (<-chan amqp091.Delivery, bool) {
	if !s.cancelWhenFull(session, deliveries) {
		return nil, false
	}
	for !s.paused.Load() {
		if s.shrinking.Swap(false) {
			w.reduced = true
			s.OnShrunk()
		}
		held := 0
		if w.reduced {
			held = session.Unsettled()
		}
		if room := s.Prefetch() - held; room > 0 {
			w.reduced = held > 0
			deliveries = s.resume(session, room)
			return deliveries, deliveries != nil
		}
		select {
		case <-session.freed:
		case <-s.resized:
		case <-s.pauseChanged:
		case <-session.Lost:
			return nil, false
		case <-s.consuming.Done():
			return nil, false
		}
	}
	return nil, true
}

// cancelWhenFull cancels the consumer when no delivery is in transit: it holds back acks
// until the window is full. A quorum queue would count a delivery in transit as failed.
func (s *Subscription) cancelWhenFull(session *Session, deliveries <-chan amqp091.Delivery) bool {
	if !s.Quorum || s.OnShrunk == nil {
		// Only a quorum queue counts deliveries, and the counts matter only in a job queue, which sets OnShrunk.
		return s.drain(session, deliveries, s.Deliver)
	}
	session.writing.Lock()
	defer session.writing.Unlock()
	timeout := time.After(fillTimeout)
	for room := session.room(); room > 0; room-- {
		select {
		case d, ok := <-deliveries:
			if ok {
				s.Deliver(session.Track(d))
			}
		case <-timeout:
			room = 0
		}
	}
	return s.drain(session, deliveries, s.Deliver)
}

// room returns how many more deliveries the broker may send to the current consumer. Only
// the goroutine that calls Consume may call it.
func (s *Session) room() int { return s.prefetch - s.unsettledFrom(s.firstTag) }
