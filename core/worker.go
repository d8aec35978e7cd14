package core

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/goroutine"
	"github.com/goconsumer/consumer/internal/errtext"
	"github.com/goconsumer/consumer/internal/fault"
)

// worker is one concurrency slot: a goroutine that runs handlers sequentially, and a timer for
// their time limits. If its handler is abandoned, the worker is replaced and exits when that
// handler returns.
type worker struct {
	e        *Engine
	current  atomic.Pointer[task]
	timing   sync.Mutex // guards the timer, and limit, deadline and timedOut of the current task
	deadline deadlineTimer
	goid     atomic.Int64 // for the stack of a stuck handler
	left     sync.Once
}

func (e *Engine) startWorker() {
	w := &worker{e: e}
	e.mu.Lock()
	e.slots[w] = struct{}{}
	e.mu.Unlock()
	e.workers.Add(1)
	go func() {
		defer w.leave() // also after runtime.Goexit
		w.loop()
	}()
}

// leave frees the slot when the worker exits or its handler is abandoned.
func (w *worker) leave() {
	w.left.Do(func() {
		w.e.mu.Lock()
		delete(w.e.slots, w)
		w.e.mu.Unlock()
		w.e.workers.Done()
	})
}

func (w *worker) loop() {
	w.goid.Store(goroutine.ID())
	w.initTimer()
	defer w.deadline.timer.Stop()
	for {
		t := w.e.queue.pop()
		if t == nil || !w.run(t) {
			return
		}
	}
}

// run executes one task. It returns false if the worker has been replaced and must exit.
func (w *worker) run(t *task) (alive bool) {
	if t.d == nil {
		return w.runBatch(t.batch)
	}
	if w.e.decideAtStart(t) || t.admissionState != nil && !w.e.admitter.mayStart(t) {
		return true
	}
	w.begin(t)
	exited := true
	defer func() {
		if exited { // runtime.Goexit: the deferred calls run, the goroutine ends
			alive = false
			if w.end(t, errGoexit) {
				w.e.startWorker()
			}
		}
	}()
	err := w.call(t)
	exited = false
	return w.end(t, err)
}

// decideAtStart decides a job that was lost or has expired while it waited, and reports whether it did.
func (e *Engine) decideAtStart(t *task) bool {
	if t.isLost() || fault.At(fault.EngineDispatched) != nil {
		t.state.Store(taskReturned)
		e.decide(t, released())
		return true
	}
	_, expires := t.job.Meta.Deadline()
	return expires && e.decideBeforeRun(t)
}

var errGoexit = errors.New("handler ended its goroutine (runtime.Goexit)")

// begin starts a job.
func (w *worker) begin(t *task) {
	w.attach(t, time.Now())
	w.occupy(t, w.e.timeLimit(t.job))
	w.e.emitStarted(t)
}

// attach initializes the handler's context.
func (w *worker) attach(t *task, now time.Time) {
	parent := w.e.handlerCtx
	if t.loss != nil {
		parent = t.loss.ctx
	}
	t.handlerJob = *t.job
	t.ctx.task = t
	t.ctx.ctx = parent
	t.started = now
	t.worker = w
}

// occupy marks the slot as busy and starts the time limit.
func (w *worker) occupy(t *task, limit time.Duration) {
	w.e.running.Add(1)
	w.timing.Lock()
	defer w.timing.Unlock()
	w.current.Store(t)
	if t.limit = limit; limit > 0 {
		t.setDeadlineLocked(t.started.Add(t.limit))
	}
}

// timeLimit is 0 for a job without one.
func (e *Engine) timeLimit(job *Job) time.Duration {
	if own := job.Meta.Timeout(); own > 0 {
		return own
	}
	return max(e.cfg.Timeout, 0)
}

// call runs the handler and turns a panic into an error.
func (w *worker) call(t *task) (err error) {
	defer func() {
		// recover returns nil both for an ordinary return and for Goexit;
		// panic(nil) arrives as *runtime.PanicNilError.
		if v := recover(); v != nil {
			err = w.e.reportPanic(t, v, debug.Stack())
		}
	}()
	return t.handler(&t.ctx, &t.handlerJob)
}

// reportPanic emits EventPanicked and returns the job's result.
func (e *Engine) reportPanic(t *task, value any, stack []byte) error {
	err := fmt.Errorf("panic: %v", value)
	if cause, ok := value.(error); ok {
		err = fmt.Errorf("panic: %w", cause)
	}
	e.emitTask(EventPanicked, t, func(ev *Event) { ev.Err, ev.Stack = err, stack })
	return Retry(opaque{err}) // a Result inside a panic value is not a decision
}

// opaque hides an error's chain from errors.Is and errors.As.
type opaque struct{ error }

// end decides the job from the handler's result, unless the handler was abandoned.
func (w *worker) end(t *task, err error) (alive bool) {
	if !w.vacate(t) {
		w.e.stuckReturned(t, err)
		return false
	}
	w.e.decideResult(t, err, t.limit)
	return true
}

// vacate frees the slot after a handler has returned. It reports false if the handler was abandoned.
func (w *worker) vacate(t *task) (alive bool) {
	e := w.e
	w.timing.Lock()
	w.current.Store(nil)
	alive = t.state.CompareAndSwap(taskRunning, taskReturned)
	w.timing.Unlock()
	if !alive {
		e.stuck.Add(-1)
		return false
	}
	t.cost = time.Since(t.started)
	e.running.Add(-1)
	e.observeCost(t.cost)
	e.prefetch.onReturn()
	return true
}

func (e *Engine) decideResult(t *task, err error, limit time.Duration) {
	cause := t.ctx.cause()
	t.ctx.cancel(nil)
	if ferr := fault.At(fault.EngineHandled); ferr != nil {
		err = ferr
	}
	e.decide(t, e.decisionFor(t.job, err, cause, limit))
}

// decisionFor converts a handler's error to a decision. cause is the reason for its cancellation,
// or nil. After a timeout or shutdown, a retryable error is attributed to the cancellation, while
// any other result stands.
func (e *Engine) decisionFor(job *Job, err, cause error, limit time.Duration) Decision {
	if err != nil && errors.Is(cause, ErrCancelled) {
		return cancelled()
	}
	if errors.Is(err, ErrUnregistered) {
		d := e.policy.Unregistered(job)
		d.Error = errtext.Cut(err.Error(), maxErrorBytes)
		return d
	}
	r := ResultOf(err)
	if r.Status == StatusRetry && e.requeueRequested(err) {
		return released()
	}
	if cause != nil && (r.Status == StatusRetry) {
		switch {
		case errors.Is(cause, ErrStopping):
			return released()
		case errors.Is(cause, ErrTimedOut):
			r = Result{Status: StatusRetry, Err: timeoutError(limit)}
		}
	}
	return e.policy.After(job, r)
}
