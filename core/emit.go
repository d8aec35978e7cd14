package core

import (
	"fmt"
	"runtime/debug"
	"sync"
	"time"
)

// events pools Event values, which is why listeners must not retain them.
var events = sync.Pool{New: func() any { return new(Event) }}

// emit sets the event's time and origin and calls every listener.
func (e *Engine) emit(ev *Event) {
	if ev.Time.IsZero() {
		ev.Time = time.Now()
	}
	ev.Process, ev.Transport, ev.Queue = e.cfg.Binding.Process, e.cfg.Transport, e.cfg.Binding.Queue
	for _, l := range e.cfg.Listeners {
		e.notifyListener(l, ev)
	}
}

// notifyListener logs a listener's panic so that it cannot affect the job.
func (e *Engine) notifyListener(l Listener, ev *Event) {
	defer func() {
		if v := recover(); v != nil {
			e.cfg.Logger.Error("listener.panic", "process", ev.Process, "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
		}
	}()
	l(ev)
}

// emitTask emits an event about t. fill, if not nil, sets further fields.
func (e *Engine) emitTask(kind EventKind, t *task, fill func(*Event)) {
	if len(e.cfg.Listeners) == 0 {
		return
	}
	ev := events.Get().(*Event)
	*ev = Event{Kind: kind, Job: t.job, Type: t.pattern}
	if fill != nil {
		fill(ev)
	}
	e.emit(ev)
	events.Put(ev)
}

func (e *Engine) emitStarted(t *task) {
	e.emitTask(EventStarted, t, func(ev *Event) {
		ev.Time = t.started
		// A broker that counts runs itself may redeliver the body with its first due time.
		if due, ok := t.job.DueAt(); ok && t.d.Attempt <= 1 && t.d.Deferred == 0 {
			t.waited = max(t.started.Sub(due), 1)
		}
		ev.Wait = t.waited
	})
}

// emitFinished reports a decision that the broker has confirmed.
func (e *Engine) emitFinished(t *task) {
	if t.state.Load() == taskRequeued {
		return
	}
	e.emitTask(EventFinished, t, func(ev *Event) {
		d := &t.decision
		ev.Outcome, ev.Reason, ev.ErrText = d.Outcome, d.Reason, d.Error
		ev.Cost, ev.Wait, ev.Delay = t.cost, t.waited, d.Delay
		if d.Next != nil {
			ev.Next = d.Next.Attempt
		}
		switch {
		case t.job != nil:
		case d.Verdict == VerdictDead:
			ev.IDs = []string{e.idOf(t.d)}
		case d.Verdict == VerdictRelease: // requeued before it was decoded
			if job, err := e.decode(t.d); err == nil {
				ev.Job = job
			}
		}
	})
}
