package amqp

import (
	"fmt"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
)

// Settle implements core.Source. A retry or dead letter is published, mandatory and
// confirmed, and only then its original is acked; whatever goes wrong before leaves
// the original with the broker.
func (s *source) Settle(batch []core.Settlement, done func(i int, err error)) {
	for i, item := range batch {
		h := item.D.Native.(*consume.Delivery)
		answer := func(err error) { done(i, err) }
		switch item.Verdict {
		case core.VerdictDone:
			s.finish(h, answer)
		case core.VerdictRetry, core.VerdictDefer:
			s.again(h, item, answer)
		case core.VerdictDead:
			route := s.topology.DeadRoute
			s.move(h, s.buried, route.Exchange, route.Key, message.DeadLetter(item.D, &h.Delivery, item.Dead), answer)
		case core.VerdictRelease:
			s.release(h, item.Next, answer)
		default:
			answer(fmt.Errorf("unknown verdict %d", item.Verdict))
		}
	}
}

// begin counts a settlement as under way until the answer that it returns is called.
func (s *source) begin(h *consume.Delivery, answer func(error)) func(error) {
	s.busy.Add(1)
	h.Settling.Store(true)
	return func(err error) {
		defer s.busy.Add(-1)
		h.Settling.Store(false)
		answer(err)
	}
}

// finish acks a message whose outcome is durable.
func (s *source) finish(h *consume.Delivery, answer func(error)) {
	answer = s.begin(h, answer)
	h.Ack(func(err error) {
		s.leave(h, err)
		answer(err)
	})
}

// leave ends the books on a message that was settled or is stale.
func (s *source) leave(h *consume.Delivery, err error) {
	s.mu.Lock()
	_, given := s.given[h] // its session has not ended, or over has yet to hear of that
	delete(s.given, h)
	first := !h.Finished
	h.Finished = true
	if s.lonely == h {
		s.lonely = nil
	}
	s.mu.Unlock()
	if !first { // Close has released what was being settled
		return
	}
	switch {
	case err == nil:
		s.driver.pardons.Forget(s.binding.Queue, &h.Delivery)
		s.forgetAlone(h)
	case given:
		s.driver.pardons.Returned(s.binding.Queue, &h.Delivery)
	}
	if h.Settled != nil {
		close(h.Settled)
	}
}

// move publishes msg in the place of a message, then acks that.
func (s *source) move(h *consume.Delivery, by *confirm.Publisher, exchange, key string, msg amqp091.Publishing, answer func(error)) {
	answer = s.begin(h, answer)
	by.Send(&confirm.Request{Exchange: exchange, Key: key, Msg: msg, Cancel: h.Session.Lost, Done: s.moved(h, answer)})
}

// moved is what follows the publish of a message's successor.
func (s *source) moved(h *consume.Delivery, answer func(error)) func(error) {
	return func(err error) {
		switch {
		case h.Session.Stale(): // and if it was stored, it comes twice
			s.leave(h, core.ErrStale)
			answer(core.ErrStale)
		case err != nil:
			answer(err)
		default:
			s.finish(h, answer)
		}
	}
}

// again stores the next envelope, for now or for later.
func (s *source) again(h *consume.Delivery, item core.Settlement, answer func(error)) {
	msg := message.Copy(&h.Delivery, item.Next)
	if item.Delay <= 0 {
		s.move(h, s.back, "", s.topology.Queue, msg, answer)
		return
	}
	answer = s.begin(h, answer)
	s.delays.Add(&confirm.Request{Msg: msg, Cancel: h.Session.Lost, Done: s.moved(h, answer)}, item.Delay)
}

// release gives a message back, with another body if next is set. While the source
// goes on, it is simply the next that the engine gets. Else it is requeued, the first
// time, and keeps its place. That raises its delivery count, so from then on
// it is published again with the count that it has by rights: however often it is
// released, that alone makes no suspect of it and spends no delivery limit. It goes
// to the end of the queue then, unless the queue's order was promised.
func (s *source) release(h *consume.Delivery, next []byte, answer func(error)) {
	switch {
	case next != nil || isCharged(h):
		s.republish(h, next, answer)
	case s.isSurplus(h):
		s.requeueUncounted(h, answer)
	case s.putBack(h):
		answer(nil)
	case s.mayRequeue(h):
		s.nack(h, answer)
	default:
		s.republish(h, nil, answer)
	}
}

// nack requeues a message as it is.
func (s *source) nack(h *consume.Delivery, answer func(error)) {
	answer = s.begin(h, answer)
	if s.nackCounts {
		s.driver.pardons.Returned(s.binding.Queue, &h.Delivery) // before it can come again
	}
	h.Requeue(func(err error) {
		s.mu.Lock()
		delete(s.given, h)
		s.mu.Unlock()
		answer(err)
	})
}

// republish moves a message to the tail of its queue with its crash count unchanged.
func (s *source) republish(h *consume.Delivery, next []byte, answer func(error)) {
	body := h.Body
	if next != nil {
		body = next
	}
	msg := message.Copy(&h.Delivery, body)
	found := s.counted(h).N
	if isCharged(h) && next == nil && found == 0 { // else the charge is for a run that was
		s.mark(&msg)
		s.driver.pardons.CopyPublished(s.binding.Queue, &msg)
	} else if found > 0 {
		msg.Headers[message.HeaderFound] = int64(found)
	}
	s.move(h, s.back, "", s.topology.Queue, msg, answer)
}

// mayRequeue says whether a message may be returned to its queue as it is, which
// raises its count.
func (s *source) mayRequeue(h *consume.Delivery) bool {
	return !isCharged(h) && (s.topology.SingleActive || redelivery.Count(&h.Delivery) == 0)
}

// putBack makes a delivery the next that the engine gets, at its old place among
// those that wait. false: it must go back to the broker.
func (s *source) putBack(h *consume.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, given := s.given[h]; !given || s.yielded || s.stopped && !s.holdsBack() || s.lonely != nil || h.Session.Stale() {
		return false
	}
	delete(s.given, h)
	s.queueLocked(h)
	notify.Wake(s.arrived)
	return true
}
