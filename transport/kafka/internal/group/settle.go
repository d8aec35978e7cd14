package group

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// Settle implements core.Source. A record is finished once the broker has acknowledged its retry
// or dead letter, if it has one. done is called with the result of the following offset commit.
func (s *Source) Settle(batch []core.Settlement, done func(i int, err error)) {
	callback := func(i int) func(error) { return func(err error) { done(i, err) } }
	s.mu.Lock()
	for i := range batch {
		if item := &batch[i]; item.Verdict == core.VerdictDone {
			s.finishLocked(item.D.Native.(*entry), callback(i))
		}
	}
	s.mu.Unlock()
	notify.Wake(s.jobMember.wakePoll)
	for i := range batch {
		if item := &batch[i]; item.Verdict != core.VerdictDone {
			s.SettleOne(item, callback(i))
		}
	}
}

// SettleOne is Settle for a single item.
func (s *Source) SettleOne(item *core.Settlement, done func(error)) {
	e := item.D.Native.(*entry)
	if item.Verdict == core.VerdictRelease && item.Next == nil {
		done(s.release(e))
		return
	}
	keepsPosition := item.KeepPosition && e.part.kind == jobTopic
	isStrictRetry := e.key != nil && item.Next != nil
	undoesIsolation := item.Verdict == core.VerdictRelease && !item.Progressed && e.retry != nil
	if keepsPosition || isStrictRetry || undoesIsolation {
		s.storeCheckpoint(e, item.Checkpoint, func(err error) {
			if err != nil {
				done(err)
				return
			}
			s.retryInPlace(e, item, done)
		})
		return
	}
	// A record of the due topic has a position in the order only if it was published without a delay.
	if item.KeepPosition && e.due().IsZero() {
		s.keepProgress(e, item.Next)
		done(s.release(e))
		return
	}
	r := s.cfg.Successor(item, e.record)
	// The engine settles again after a failed commit. e is then finished, and r is already stored.
	if r == nil || s.isFinished(e) {
		s.finish(e, done)
		return
	}
	s.replace(e, r, done)
}

// replace produces r and then finishes e.
func (s *Source) replace(e *entry, r *kgo.Record, done func(error)) {
	s.produceAsOwner(e.part, r, func(err error) {
		if err != nil {
			done(err)
			return
		}
		s.finish(e, done)
	})
}

// produceAsOwner is Produce for a record that only the owner of p may write.
func (s *Source) produceAsOwner(p *partition, r *kgo.Record, done func(error)) {
	s.confirmAssigned(p, func(err error) {
		if err != nil {
			done(err)
			return
		}
		s.Produce(r, done)
	})
}

// Produce produces a retry or dead letter and calls done with the broker's response. A dead letter
// that is too large is tried again without its decoded payload.
func (s *Source) Produce(r *kgo.Record, done func(error)) {
	if err := fault.At(fault.KafkaProduceAsked); err != nil {
		done(err)
		return
	}
	s.sender.Send(context.Background(), r, func(err error) {
		if errors.Is(err, core.ErrTooLarge) {
			smaller := message.WithoutPayload(r)
			if smaller != nil {
				s.Produce(smaller, done)
				return
			}
		}
		if err == nil {
			err = fault.At(fault.KafkaProduced)
		}
		s.health.ReportProduce(err)
		done(err)
	})
}

func (s *Source) isFinished(e *entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.finished
}

// finish marks e as finished and calls done with the result of the next commit.
func (s *Source) finish(e *entry, done func(error)) {
	s.mu.Lock()
	s.finishLocked(e, done)
	s.mu.Unlock()
	notify.Wake(e.part.member.wakePoll)
}

func (s *Source) finishLocked(e *entry, done func(error)) {
	p := e.part
	if p.stale {
		done(core.ErrStale)
		return
	}
	if !e.finished {
		e.finished = true
		p.unfinished--
		p.endFlight(e)
		p.finish(e.record.Offset, e.record.Offset+1)
		p.unblockKey(e.key)
		p.forgetCheckpoint(e)
		p.resumeIfRoom()
	}
	p.onCommit(done)
}

// keepProgress replaces the body of e in memory. The partition's next owner gets the checkpoint from the store.
func (s *Source) keepProgress(e *entry, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := *e.record
	r.Value = body
	e.record = &r
	e.foreign = false
	e.mayHaveRun = true
}

// release makes e ready again.
func (s *Source) release(e *entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := e.part
	switch {
	case p.stale:
		return core.ErrStale
	case !e.inFlight:
		return nil
	}
	p.endFlight(e)
	if e.isolated {
		p.crashes.SetInFlight(e.record.Offset, false)
		p.dirty = true
	}
	if !p.revoking {
		p.insertReady(e)
	}
	notify.Wake(s.wakeReceive)
	return nil
}
