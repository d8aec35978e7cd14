package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// Settle implements core.Source. What takes the place of a record is produced and
// confirmed before the record counts as finished; the answer comes with the commit.
func (s *source) Settle(batch []core.Settlement, done func(i int, err error)) {
	answer := func(i int) func(error) { return func(err error) { done(i, err) } }
	s.mu.Lock()
	for i := range batch {
		if item := &batch[i]; item.Verdict == core.VerdictDone {
			s.finishLocked(item.D.Native.(*entry), answer(i))
		}
	}
	s.mu.Unlock()
	wake(s.jobs.hungry)
	for i := range batch {
		if item := &batch[i]; item.Verdict != core.VerdictDone {
			s.settle(item, answer(i))
		}
	}
}

func (s *source) settle(item *core.Settlement, done func(error)) {
	e := item.D.Native.(*entry)
	if item.Verdict == core.VerdictRelease && item.Next == nil {
		done(s.release(e))
		return
	}
	if e.line != nil && item.Next != nil {
		s.hold(e, item, done)
		return
	}
	r := s.successor(item, e.record)
	if r == nil || s.isFinished(e) { // settled again after a commit that failed
		s.finish(e, done)
		return
	}
	s.move(e, r, done)
}

// successor is what takes a record's place; nil = nothing.
func (s *source) successor(item *core.Settlement, of *kgo.Record) *kgo.Record {
	var r *kgo.Record
	switch item.Verdict {
	case core.VerdictRetry, core.VerdictDefer:
		r = message.NextAttempt(of, item.Next)
		s.topology.Route(r, time.Now().Add(item.Delay), item.Delay)
	case core.VerdictRelease:
		r = message.NextAttempt(of, item.Next)
		s.topology.RouteDue(r, time.Now())
	case core.VerdictDead:
		r = message.DeadLetter(item.D, of, item.Dead)
		r.Topic = s.topology.Dead()
	}
	return r
}

// move produces r and then finishes e, of which it takes the place.
func (s *source) move(e *entry, r *kgo.Record, done func(error)) {
	s.whileOurs(e, func(err error) {
		if err != nil {
			done(err)
			return
		}
		s.produce(r, func(err error) {
			if err != nil {
				done(err)
				return
			}
			s.finish(e, done)
		})
	})
}

// produce stores r; done hears when the broker has confirmed it.
func (s *source) produce(r *kgo.Record, done func(error)) {
	if err := fault.At(fault.KafkaProduceAsked); err != nil {
		done(err)
		return
	}
	s.sender.Send(context.Background(), r, func(err error) {
		if err == nil {
			err = fault.At(fault.KafkaProduced)
		}
		s.health.report(partMove, moveFault(err))
		done(err)
	})
}

func (s *source) isFinished(e *entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.finished
}

// finish marks a record as finished; done hears when that is committed.
func (s *source) finish(e *entry, done func(error)) {
	s.mu.Lock()
	s.finishLocked(e, done)
	s.mu.Unlock()
	wake(e.part.member.hungry) // in share mode nobody owns partitions of jobs
}

func (s *source) finishLocked(e *entry, done func(error)) {
	p := e.part
	if p.gone {
		done(core.ErrStale) // the engine only notes it
		return
	}
	if !e.finished {
		e.finished = true
		p.unfinished--
		s.returnLocked(e)
		p.finish(e.record.Offset, e.record.Offset+1)
		s.advanceLocked(e)
		p.resumeLocked()
	}
	p.answerLocked(done)
}

// returnLocked ends the time in which an entry was out. s.mu is held.
func (s *source) returnLocked(e *entry) {
	if !e.out {
		return
	}
	e.out = false
	e.part.inFlight--
	if e.found > 0 {
		e.part.foundOut--
		s.foundOut--
		wake(s.wake)
	}
	if s.inFlight--; s.inFlight == 0 {
		e.part.member.hurryLocked() // nothing more will come to this commit
		wake(s.wake)
	}
	if e.part.charged == e {
		e.part.charged = nil
	}
	if s.alone == e {
		s.alone = nil
		wake(s.wake)
	}
}

// release makes a record the next one that is handed out.
func (s *source) release(e *entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case e.part.gone:
		return core.ErrStale
	case !e.out:
		return nil
	}
	s.returnLocked(e)
	if e.charged {
		e.part.found.SetInFlight(e.record.Offset, false)
		e.part.changed = true
	}
	if !e.part.revoking {
		e.part.putBack(e)
	}
	wake(s.wake)
	return nil
}
