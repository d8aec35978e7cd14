package core

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// onDeadline enforces the time limit: it cancels the handler at the deadline, and abandons it after
// the grace period. It may fire early, for a run that has since ended or been extended.
func (w *worker) onDeadline() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.fired()
	r := w.current.Load()
	if r == nil || r.limit == 0 {
		return
	}
	deadline := time.Unix(0, r.deadline.Load())
	switch {
	case time.Now().Before(deadline):
		w.timer.set(deadline)
	case !r.timedOut:
		w.timeOutLocked(r)
	case r.keepsSlot.Load():
		w.reportStuckLocked(r)
	default:
		w.abandonLocked(func(t *task) Decision { return w.runner.decisionFor(t, jobrun.ErrTimedOut, r.stuckCause(), r.limit) })
	}
}

// stuckCause returns ErrStopping for a run that a shutdown had cancelled before its time limit, and
// otherwise jobrun.ErrTimedOut.
func (r *run) stuckCause() error {
	if errors.Is(r.ctx.cause(), ErrStopping) {
		return ErrStopping
	}
	return jobrun.ErrTimedOut
}

// timeOutLocked cancels the handlers of a run and starts the grace period.
func (w *worker) timeOutLocked(r *run) {
	r.timedOut = true
	for _, t := range r.tasks {
		if !t.returned {
			t.ctx.cancel(jobrun.ErrTimedOut)
			w.runner.events.emitTask(eventkind.TimedOut, t, func(ev *Event) { ev.Err = timedOut(r.limit).Err })
		}
	}
	r.ctx.cancel(jobrun.ErrTimedOut)
	r.setDeadlineLocked(time.Now().Add(w.runner.settings.Grace))
}

func timedOut(limit time.Duration) Result {
	return Result{Status: StatusRetry, Err: fmt.Errorf("timed out after %s", limit)}
}

// abandon stops waiting for the current handler, decides its jobs and replaces the worker. It does
// nothing if the worker is idle.
func (w *worker) abandon(decision func(*task) Decision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.abandonLocked(decision)
}

func (w *worker) abandonLocked(decision func(*task) Decision) {
	r := w.current.Swap(nil)
	if r == nil {
		return
	}
	r.abandoned = true
	runner := w.runner
	runner.running.Add(-1)
	stuck := w.reportStuckLocked(r)
	for _, t := range r.tasks {
		if !t.returned {
			t.abandoned = true
			t.cost = time.Since(r.started)
			w.endAbandonedLocked(t, decision(t))
		}
	}
	if r.bulk != nil {
		runner.batcher.forget(r.tasks[0].batch)
	}
	if stuck >= runner.settings.MaxStuck && !r.keepsSlot.Load() {
		runner.fail(jobrun.ErrTooManyStuck)
	} else {
		runner.startWorker()
	}
	runner.removeWorker(w)
}

// reportStuckLocked counts a run once, and returns the number of stuck runs.
func (w *worker) reportStuckLocked(r *run) int {
	if r.stuck {
		return int(w.runner.stuck.Load())
	}
	r.stuck = true
	stuck := int(w.runner.stuck.Add(1))
	w.runner.events.emitTask(eventkind.Stuck, r.tasks[0], func(ev *Event) {
		ev.Stack = goroutineStack(w.goid.Load())
		ev.N = stuck
	})
	return stuck
}

// endAbandonedLocked decides the job of an abandoned handler. The end of its checkpoints may wait for the
// broker or the store, so that happens outside the worker's lock.
func (w *worker) endAbandonedLocked(t *task, d Decision) {
	c := t.checkpointer.Load()
	if c == nil {
		w.runner.engine.endRun(t, d)
		return
	}
	c.seal()
	c.decided = make(chan struct{})
	go func() {
		defer close(c.decided)
		w.runner.engine.endRun(t, t.endCheckpoints(d, nil))
	}()
}

// usesCheckpoints reports whether a handler of the run has loaded or saved a checkpoint.
func (r *run) usesCheckpoints() bool {
	return slices.ContainsFunc(r.tasks, func(t *task) bool { return t.checkpointState().used })
}

// extend makes d the time limit, counted from now. See Extend.
func (r *run) extend(d time.Duration) bool {
	w := r.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.limit == 0 || r.timedOut || w.current.Load() != r {
		return false
	}
	r.limit = d
	r.setDeadlineLocked(time.Now().Add(d))
	return true
}

func (r *run) timeLimit() time.Duration {
	r.worker.mu.Lock()
	defer r.worker.mu.Unlock()
	return r.limit
}

func (r *run) isAbandoned() bool {
	r.worker.mu.Lock()
	defer r.worker.mu.Unlock()
	return r.abandoned
}

func (r *run) setDeadlineLocked(at time.Time) {
	r.deadline.Store(at.UnixNano())
	r.worker.timer.set(at)
}
