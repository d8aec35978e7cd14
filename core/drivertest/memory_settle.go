package drivertest

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Settle is synchronous, except for items that a fault stalls.
func (s *source) Settle(batch []core.Settlement, done func(i int, err error)) {
	for i := range batch {
		item := batch[i]
		f := s.m.match(OpSettle, item.D.Body)
		if !f.stalls() {
			done(i, s.settle(f, item))
			continue
		}
		s.background.Go(func() {
			if err := f.wait(context.Background(), s.closing); err != nil {
				done(i, err)
				return
			}
			done(i, s.settle(f, item))
		})
	}
}

func (s *source) settle(f *fault, item core.Settlement) error {
	if err := f.before(); err != nil {
		return err
	}
	s.m.mu.Lock()
	dropped, err := s.settleLocked(item)
	s.m.mu.Unlock()
	if len(dropped) > 0 {
		s.notices.Event(&core.Event{Kind: core.EventDeadOverflow, Time: time.Now(), Queue: s.q.name, N: len(dropped), IDs: dropped})
	}
	if err == nil {
		err = f.after()
	}
	return err
}

func (s *source) settleLocked(item core.Settlement) (dropped []string, err error) {
	if s.d.crashed {
		return nil, errCrashed
	}
	if s.m.down {
		return nil, errDown
	}
	s.q.advance()
	c := item.D.Native.(*claim)
	if c.settled {
		return nil, nil // repeat after a lost reply
	}
	if c.msg.claim != c {
		return nil, core.ErrStale
	}
	defer s.q.notify()
	if item.StaysFirst && c.msg.filed != nil {
		c.msg.filed.hold(c.msg, item)
		item.Verdict = core.VerdictRelease // the message keeps its position
	}
	switch item.Verdict {
	case core.VerdictDone:
		s.q.finish(c)
	case core.VerdictRetry, core.VerdictDefer:
		s.retry(c, item)
	case core.VerdictDead:
		dropped, err = s.deadLetter(c, item.Dead)
	case core.VerdictRelease:
		if item.Next != nil {
			c.msg.body = bytes.Clone(item.Next)
			c.msg.isolated = false
		}
		if item.Progressed {
			c.msg.found = 0
		}
		c.settled = true
		s.q.release(c)
	default:
		err = fmt.Errorf("unknown verdict %d", item.Verdict)
	}
	return dropped, err
}

// retry atomically stores the next run and removes the current one.
func (s *source) retry(c *claim, item core.Settlement) {
	msg := c.msg
	s.q.finish(c)
	if s.m.shape.InPlace {
		if item.Verdict == core.VerdictRetry {
			msg.attempt++
		}
		msg.found = 0
		if item.Next != nil { // a broker that cannot edit messages would republish here
			msg.body = bytes.Clone(item.Next)
			msg.isolated = false
		}
		s.q.schedule(msg, item.Delay)
		return
	}
	s.q.add(&message{body: bytes.Clone(item.Next), headers: msg.headers, key: msg.key, priority: msg.priority}, item.Delay)
}

// deadLetter atomically stores a dead letter and removes the original.
func (s *source) deadLetter(c *claim, record *core.DeadRecord) (dropped []string, err error) {
	policy := s.binding.DeadLetters
	for full := policy.MaxLen > 0; full && int64(len(s.q.dead)) >= policy.MaxLen; {
		if policy.OnFull != core.OnFullDropOldest {
			return nil, core.ErrDeadLettersFull
		}
		if oldest := s.q.dead[0]; oldest.Job != nil {
			dropped = append(dropped, oldest.Job.ID)
		}
		s.q.dead = s.q.dead[1:]
	}
	s.q.finish(c)
	s.q.dead = append(s.q.dead, *record)
	return dropped, nil
}

// Isolate replaces the body of the current delivery on list-like brokers. In-place and
// partitioned brokers store the job as a separate message.
func (s *source) Isolate(ctx context.Context, d *core.Delivery, counted []byte) (*core.Delivery, error) {
	f := s.m.match(OpIsolate, d.Body)
	if err := f.wait(ctx, s.closing); err != nil {
		return nil, err
	}
	if err := f.before(); err != nil {
		return nil, err
	}
	next, err := s.isolate(d, counted)
	if err == nil {
		err = f.after()
	}
	if err != nil {
		return nil, err
	}
	return next, nil
}

func (s *source) isolate(d *core.Delivery, counted []byte) (*core.Delivery, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if s.d.crashed {
		return nil, errCrashed
	}
	if s.m.down {
		return nil, errDown
	}
	s.q.advance()
	c := d.Native.(*claim)
	if c.settled {
		return nil, nil // an earlier call stored the isolated job
	}
	if c.msg.claim != c {
		return nil, core.ErrStale
	}
	msg := c.msg
	if !s.m.shape.InPlace && s.m.shape.Partitions == 0 {
		msg.body = bytes.Clone(counted)
		return s.delivery(c), nil
	}
	s.q.finish(c)
	s.q.add(&message{
		body: bytes.Clone(counted), headers: msg.headers, key: msg.key, priority: msg.priority,
		isolated: true, attempt: msg.attempt,
	}, 0)
	return nil, nil
}
