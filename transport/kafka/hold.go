package kafka

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// newHold is the one of a record whose next envelope is next.
func newHold(offset int64, next []byte, due time.Time) (offsets.Hold, error) {
	job, err := core.DecodeAny(next)
	if err != nil {
		return offsets.Hold{}, fmt.Errorf("read the next envelope of offset %d: %w", offset, err)
	}
	return offsets.Hold{Offset: offset, Due: message.CeilMillis(due), Attempt: job.Attempt, Deferred: job.Meta.Deferred(), Crashes: job.Meta.Crashes()}, nil
}

// hold keeps a record in its place for another run. done hears when that is committed,
// and no run begins before. s.mu is not held.
func (s *source) hold(e *entry, item *core.Settlement, done func(error)) {
	h, err := e.holdAfter(item)
	if err != nil {
		done(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := e.part
	if p.gone {
		done(core.ErrStale)
		return
	}
	if !e.finished { // else settled again after a commit that failed
		e.finished = true
		s.returnLocked(e)
		p.holds.Set(h.Offset, &h)
		p.found.Drop(h.Offset)
		s.readyLocked(e.next(&h, item.Next))
		wake(s.wake)
	}
	p.answerLocked(done)
}

// holdAfter is the hold of a record whose run has ended so that it runs again. What gives a
// charged one back does not say what ran before: its counts are those of its hold.
func (e *entry) holdAfter(item *core.Settlement) (offsets.Hold, error) {
	if item.Verdict == core.VerdictRelease && e.hold != nil {
		return e.hold.WithoutCrash(), nil
	}
	return newHold(e.record.Offset, item.Next, time.Now().Add(item.Delay))
}

// unchargeLocked takes back the charge of a run that ends with its ownership: it killed
// nobody. s.mu is held.
func (p *partition) unchargeLocked() {
	if p.charged != nil {
		h := p.charged.hold.WithoutCrash()
		p.holds.Set(h.Offset, &h)
	}
}

// next is the entry of the same record for its next run, whose envelope is body.
func (e *entry) next(h *offsets.Hold, body []byte) *entry {
	r := *e.record
	r.Value = body
	return &entry{part: e.part, record: &r, line: e.line, hold: h}
}

// holdCharged notes that a suspect runs alone in its place: what is found after that is
// charged.
func (s *source) holdCharged(d *core.Delivery, e *entry, charged []byte) (*core.Delivery, error) {
	before, due := e.hold, time.Now()
	if before != nil {
		due = time.UnixMilli(before.Due)
	}
	h, err := newHold(e.record.Offset, charged, due)
	if err != nil {
		return nil, err
	}
	answer := make(chan error, 1)
	if !s.rewrite(e, &h, func(err error) { answer <- err }) {
		return nil, core.ErrStale
	}
	if err := <-answer; err != nil { // a commit has a time limit
		s.rewrite(e, before, nil)
		return nil, err
	}
	alone := *d
	alone.Body, alone.Attempt, alone.Deferred, alone.Crashes = charged, h.Attempt, h.Deferred, h.Crashes
	return &alone, nil
}

// rewrite gives a record another hold, with a charge where done hears when that is
// committed. false: it is no longer ours.
func (s *source) rewrite(e *entry, h *offsets.Hold, done func(error)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := e.part
	if p.gone {
		return false
	}
	e.hold, p.charged = h, nil
	p.holds.Set(e.record.Offset, h)
	p.changed = true
	if done != nil {
		p.charged = e
		p.answerLocked(done)
		p.member.commitSoonLocked(p)
	}
	return true
}
