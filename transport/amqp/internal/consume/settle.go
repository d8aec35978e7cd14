package consume

import (
	"fmt"
	"runtime"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// settlement is a pending ack or requeue.
type settlement struct {
	tag     uint64
	requeue bool
	// done receives nil once the settlement is durable, or core.ErrStale if the session has ended.
	done func(error)
}

func (s *Session) add(item settlement) {
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		item.done(core.ErrStale)
		return
	}
	s.waiting = append(s.waiting, item)
	s.mu.Unlock()
	notify.Wake(s.wake)
}

// settle is the goroutine that writes settlements.
func (s *Session) settle() {
	for {
		select {
		case <-s.wake:
		case <-s.Lost:
			return
		}
		// Yielding lets the jobs that are finishing now join the batch. Each ack frame costs a Raft command.
		runtime.Gosched()
		s.mu.Lock()
		items := s.waiting
		s.waiting = nil
		s.mu.Unlock()
		if len(items) == 0 {
			continue
		}
		err := s.write(items)
		if err == nil {
			s.mu.Lock()
			err = s.err
			if err == nil {
				s.written = append(s.written, items...)
			}
			s.mu.Unlock()
		}
		if err == nil {
			notify.Wake(s.wrote)
			continue
		}
		s.fail(items, err)
	}
}

// fail ends the session and reports items as stale.
func (s *Session) fail(items []settlement, err error) {
	s.end(fmt.Errorf("settle: %w", broker.Cause(err)))
	for _, item := range items {
		item.done(core.ErrStale)
	}
}

// confirm is the goroutine that confirms written settlements.
func (s *Session) confirm() {
	for {
		select {
		case <-s.wrote:
		case <-s.Lost:
			return
		}
		s.mu.Lock()
		items := s.written
		s.written = nil
		s.mu.Unlock()
		// Setting the same prefetch changes nothing but has a reply.
		err := s.call(func() error { return s.ch.Qos(s.prefetch, 0, false) })
		if err == nil {
			err = fault.At(fault.AMQPAcked)
		}
		if err != nil {
			s.fail(items, err)
			continue
		}
		for _, item := range items {
			item.done(nil)
		}
	}
}

// write sends settlements. Nacks go first, so that a multiple ack does not cover their tags.
func (s *Session) write(items []settlement) error {
	if err := fault.At(fault.AMQPAckAsked); err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	defer notify.Wake(s.freed)
	var acked, requeued []uint64
	for _, item := range items {
		switch {
		case !item.requeue:
			acked = append(acked, item.tag)
		case s.isOpen(item.tag):
			requeued = append(requeued, item.tag)
		}
	}
	for _, tag := range requeued {
		if err := s.ch.Nack(tag, false, true); err != nil {
			return err
		}
	}
	s.finish(requeued)
	acks := s.ackTracker.ack(acked)
	err := s.sendAcks(acks)
	// Cancel resets this count, and may run during the write. Adding only now keeps the settlements that
	// followed the cancel in the count, so flush waits for them.
	s.sinceCancel.Add(int64(len(requeued) + len(acks)))
	return err
}

// sendAcks sends acks in few writes.
func (s *Session) sendAcks(acks []ack) error {
	s.Conn.Socket.Cork()
	defer s.Conn.Socket.Uncork()
	for _, a := range acks {
		if err := s.ch.Ack(a.tag, a.multiple); err != nil {
			return err
		}
	}
	return nil
}

// BeginTx puts the channel into transaction mode.
func (s *Session) BeginTx() error { return s.call(s.ch.Tx) }

// CommitAcks acks tags in one transaction. It requires BeginTx.
func (s *Session) CommitAcks(tags []uint64) error {
	return s.call(func() error {
		if err := s.sendAcks(s.ackTracker.ack(tags)); err != nil {
			return err
		}
		return s.ch.TxCommit()
	})
}
