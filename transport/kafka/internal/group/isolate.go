package group

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Isolate implements core.Isolator. It commits the crash count of body as the record's retry state. A copy
// of the record would take two steps, and a failure between them would leave two poison jobs.
func (s *Source) Isolate(_ context.Context, d *core.Delivery, body []byte) (*core.Delivery, error) {
	e := d.Native.(*entry)
	p, previous, due := e.part, e.retry, time.Now()
	if previous != nil {
		due = time.UnixMilli(previous.Due)
	}
	retry, err := newRetry(e.record.Offset, body, due)
	if err != nil {
		return nil, err
	}
	set := func(retry *offsets.Retry, isCounted bool) {
		e.retry = retry
		p.setCounted(e, isCounted)
		p.retries.Set(e.record.Offset, retry)
	}
	err = s.commitChange(e.part, func() { set(retry, true) }, func() { set(previous, false) })
	if err != nil {
		return nil, err
	}
	next := *d
	next.Foreign = false
	next.Charged = false
	next.Body = body
	next.Attempt = retry.Attempt
	next.Deferred = retry.Deferred
	next.Crashes = retry.Crashes
	return &next, nil
}

// MarkAlone implements core.AloneMarker. It commits that an isolated copy is in flight.
func (s *Source) MarkAlone(_ context.Context, d *core.Delivery) error {
	e := d.Native.(*entry)
	set := func(inFlight bool) {
		e.part.crashes.SetInFlight(e.record.Offset, inFlight)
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

func (p *partition) setCounted(e *entry, isCounted bool) {
	p.counted = slices.DeleteFunc(p.counted, func(other *entry) bool { return other == e })
	if isCounted {
		p.counted = append(p.counted, e)
	}
}

// uncountCrashes removes the crashes that Isolate counted in advance. It is called when the
// assignment ends during those attempts, which therefore did not crash the worker.
func (p *partition) uncountCrashes() {
	for _, e := range p.counted {
		p.retries.Set(e.retry.Offset, e.retry.WithoutCrash())
	}
}
