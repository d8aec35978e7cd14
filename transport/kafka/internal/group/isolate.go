package group

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Isolate implements core.Isolator. It replaces a suspected poison job with a copy in the due
// topic, whose body counts one more crash in advance. The owner of that partition runs the copy
// alone. In strict order, the job keeps its position instead.
func (s *Source) Isolate(_ context.Context, d *core.Delivery, body []byte) (*core.Delivery, error) {
	e := d.Native.(*entry)
	if e.key != nil {
		return s.isolateInPlace(d, e, body)
	}
	return nil, notify.Result(func(done func(error)) { s.replace(e, s.cfg.IsolatedCopy(e.record, body), done) })
}

// isolateInPlace commits the crash count of body as the retry state of e.
func (s *Source) isolateInPlace(d *core.Delivery, e *entry, body []byte) (*core.Delivery, error) {
	p, previous, due := e.part, e.retry, time.Now()
	if previous != nil {
		due = time.UnixMilli(previous.Due)
	}
	retry, err := newRetry(e.record.Offset, body, due)
	if err != nil {
		return nil, err
	}
	set := func(retry *offsets.Retry, isolated *entry) {
		e.retry = retry
		p.isolated = isolated
		p.retries.Set(e.record.Offset, retry)
	}
	if err := s.commitChange(p, func() { set(retry, e) }, func() { set(previous, nil) }); err != nil {
		return nil, err
	}
	next := *d
	next.Foreign = false
	next.Body = body
	next.Attempt = retry.Attempt
	next.Deferred = retry.Deferred
	next.Crashes = retry.Crashes
	return &next, nil
}

// MarkAlone implements core.AloneMarker. It commits that the isolated job is in flight.
func (s *Source) MarkAlone(_ context.Context, d *core.Delivery) error {
	e := d.Native.(*entry)
	set := func(inFlight bool) {
		e.part.crashes.SetInFlight(e.record.Offset, inFlight)
		if e.retry != nil {
			e.part.isolated = e
		}
	}
	return s.commitChange(e.part, func() { set(true) }, func() { set(false) })
}

// commitChange applies a change to p, waits for its commit and undoes it if that fails. apply and
// undo run under s.mu, and only while p is assigned.
func (s *Source) commitChange(p *partition, apply, undo func()) error {
	err := notify.Result(func(done func(error)) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.stale {
			done(core.ErrStale)
			return
		}
		apply()
		p.onCommit(done)
		p.requestCommit()
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && !p.stale {
		undo()
		p.dirty = true
	}
	return err
}

// uncountCrash removes the crash that isolateInPlace counted in advance. It is called when the
// assignment ends during that attempt, which therefore did not crash the worker.
func (p *partition) uncountCrash() {
	if e := p.isolated; e != nil {
		p.retries.Set(e.retry.Offset, e.retry.WithoutCrash())
	}
}
