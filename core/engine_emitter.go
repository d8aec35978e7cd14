package core

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// eventPool reuses Event values, which is why listeners must not retain them.
var eventPool = sync.Pool{New: func() any { return new(Event) }}

// emitter passes events to the listeners. It has no mutable state.
type emitter struct{ settings *settings }

// emit sets the event's time and origin and calls every listener.
func (m *emitter) emit(ev *Event) {
	if ev.Time.IsZero() {
		ev.Time = time.Now()
	}
	ev.Process = m.settings.Binding.Process
	ev.Transport = m.settings.Transport
	ev.Queue = m.settings.Binding.Queue
	for left := m.settings.Listeners; len(left) > 0; {
		called := m.notify(left, ev)
		left = left[called:]
	}
}

// notify calls listeners until one panics, which it logs so that it cannot affect the job. A deferred call for
// each listener would cost more than most listeners do.
func (m *emitter) notify(listeners []Listener, ev *Event) (called int) {
	defer func() {
		if v := recover(); v != nil {
			m.settings.logPanic("listener.panic", v)
		}
	}()
	for _, listener := range listeners {
		called++
		listener(ev)
	}
	return called
}

// emitTask emits an event about t. fill, if not nil, sets further fields.
func (m *emitter) emitTask(kind EventKind, t *task, fill func(*Event)) {
	if len(m.settings.Listeners) == 0 {
		return
	}
	ev := eventPool.Get().(*Event)
	*ev = Event{Kind: kind, Job: t.job, Type: t.pattern}
	if fill != nil {
		fill(ev)
	}
	m.emit(ev)
	eventPool.Put(ev)
}

func (m *emitter) emitStarted(t *task) {
	m.emitTask(eventkind.Started, t, func(ev *Event) {
		ev.Time = t.ctx.run.started
		ev.Wait = t.waited
	})
}

// emitFinished reports a decision that the broker has confirmed.
func (m *emitter) emitFinished(t *task) {
	if t.quiet {
		return
	}
	m.emitTask(eventkind.Finished, t, func(ev *Event) {
		d := &t.decision
		ev.Outcome = d.Outcome
		ev.Reason = d.Reason
		ev.ErrText = d.Error
		ev.Cost = t.cost
		ev.Wait = t.waited
		ev.Delay = d.Delay
		if d.Error != "" && !t.abandoned { // An abandoned handler may still change its job.
			ev.HandlerPayload = t.handlerJob.Payload
		}
		if d.Reason == jobrun.ReasonHeld { // It has no next run.
			ev.Delay = 0
		}
		if d.Spared {
			ev.Outcome = OutcomeRequeued
			ev.Reason = jobrun.ReasonSpared
		}
		if d.Next != nil {
			ev.Next = d.Next.Attempt
		}
		if d.Wait != nil {
			due, _ := d.Next.DueAt()
			ev.Waiters = []snapshot.Waiter{{Reason: d.Wait.Reason, Label: d.Wait.Label, Due: cmp.Or(due, time.Now())}}
		}
		if t.job != nil {
			return
		}
		switch {
		case d.Verdict == VerdictDead:
			ev.IDs = []string{t.malformedID()}
		case d.Verdict == VerdictRelease && m.settings.Decoder == nil: // the job was requeued before it was decoded
			ev.Job, _, _ = m.settings.jobOf(context.Background(), t.delivery) // a malformed body has no job
		}
	})
}
