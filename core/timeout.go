package core

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core/internal/goroutine"
)

// onDeadline enforces the handler's time limit: it cancels the handler at the deadline, and
// abandons it after the grace period. It may fire early, for a task that has since finished or
// been extended.
func (w *worker) onDeadline() {
	w.timing.Lock()
	defer w.timing.Unlock()
	w.deadline.fired()
	t := w.current.Load()
	if t == nil || t.limit == 0 || t.state.Load() != taskRunning {
		return
	}
	if deadline := time.Unix(0, t.deadline.Load()); time.Now().Before(deadline) {
		w.deadline.set(deadline)
		return
	}
	if !t.timedOut {
		t.timedOut = true
		for _, job := range t.jobs() {
			if job.state.Load() == taskRunning {
				job.ctx.cancel(ErrTimedOut)
				w.e.emitTask(EventTimedOut, job, func(ev *Event) { ev.Err = timeoutError(t.limit) })
			}
		}
		t.ctx.cancel(ErrTimedOut)
		t.setDeadlineLocked(time.Now().Add(w.e.cfg.Grace))
		return
	}
	w.e.abandon(w, t, func(job *Job) Decision {
		return w.e.policy.After(job, Result{Status: StatusRetry, Err: timeoutError(t.limit)})
	})
}

func timeoutError(limit time.Duration) error { return fmt.Errorf("timed out after %s", limit) }

// abandon stops waiting for a handler, decides its jobs and replaces its worker. The handler's late
// result is ignored. It does nothing if the handler has already returned.
func (e *Engine) abandon(w *worker, t *task, decision func(*Job) Decision) {
	if !t.state.CompareAndSwap(taskRunning, taskAbandoned) {
		return
	}
	e.running.Add(-1)
	stuck := e.stuck.Add(1)
	e.emitTask(EventStuck, t, func(ev *Event) { ev.Stack = goroutine.Stack(w.goid.Load()); ev.N = int(stuck) })
	for _, job := range t.jobs() {
		if job == t || job.state.CompareAndSwap(taskRunning, taskAbandoned) {
			job.cost = time.Since(t.started)
			e.decide(job, decision(job.job))
		}
	}
	if t.batch != nil {
		e.batcher.forget(t.batch)
	}
	if int(stuck) >= e.cfg.MaxStuck {
		e.fail(ErrTooManyStuck)
	} else {
		e.startWorker()
	}
	w.leave()
}

// stuckReturned records the return of an abandoned handler and unblocks its ordering key.
func (e *Engine) stuckReturned(t *task, err error) {
	t.ctx.cancel(nil)
	e.emitTask(EventStuckReturned, t, func(ev *Event) {
		if ResultOf(err).Status == StatusSuccess {
			ev.Outcome = OutcomeSuccess
		}
	})
	if t.sequence != nil {
		e.advanceSequence(t.sequence, false)
	}
}

// extend moves the deadline, see Extend.
func (t *task) extend(d time.Duration) bool {
	w := t.worker
	w.timing.Lock()
	defer w.timing.Unlock()
	if t.limit == 0 || t.timedOut || t.state.Load() != taskRunning {
		return false
	}
	t.limit = d
	t.setDeadlineLocked(time.Now().Add(d))
	return true
}

// setDeadlineLocked requires worker.timing.
func (t *task) setDeadlineLocked(at time.Time) {
	t.deadline.Store(at.UnixNano())
	t.worker.deadline.set(at)
}

// deadlineTimer is a timer for a deadline that moves with every job. It is reset only when the
// deadline moves earlier. Otherwise it fires early, and its callback checks the deadline and sets
// it again. A worker with fast jobs thus resets it once per time limit instead of twice per job.
type deadlineTimer struct {
	timer *time.Timer
	at    time.Time // when timer fires; zero if it is stopped
}

// set ensures that the timer fires no later than at.
func (a *deadlineTimer) set(at time.Time) {
	if a.at.IsZero() || at.Before(a.at) {
		a.at = at
		a.timer.Reset(time.Until(at))
	}
}

// fired must be called at the start of the timer's callback.
func (a *deadlineTimer) fired() { a.at = time.Time{} }

// initTimer creates the timer in the stopped state.
func (w *worker) initTimer() {
	w.deadline.timer = time.AfterFunc(time.Hour, w.onDeadline)
	w.deadline.timer.Stop()
}
