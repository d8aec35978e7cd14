package core

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

var errGoexit = errors.New("handler ended its goroutine (runtime.Goexit)")

// worker is one slot of the runner: a goroutine that runs handlers one after another, and a timer
// for their time limits. If its handler is abandoned, the worker is replaced and exits when that
// handler returns.
type worker struct {
	runner *runner
	// goid is the ID of the goroutine that runs the handler. abandon reads it to report the stack of a stuck
	// handler.
	goid atomic.Int64

	// mu guards the timer, the time limit of each run, and who decides its jobs. It stays locked
	// while abandoned jobs are decided, so that the late handler finds them decided.
	mu      sync.Mutex
	current atomic.Pointer[run] // nil while the worker is idle; written under mu
	timer   lazyTimer
}

// run is one use of a slot: the call of one job's handler, or one bulk call.
type run struct {
	worker  *worker
	tasks   []*task
	ctx     *runContext // the context of the job, or of the whole bulk call
	started time.Time
	bulk    *bulkCall // nil outside a batch

	deadline  atomic.Int64 // Unix nanoseconds; 0 = no time limit; written under the worker's lock
	keepsSlot atomic.Bool  // see jobrun.KeepSlot

	// Guarded by the worker's lock.
	limit     time.Duration
	timedOut  bool
	stuck     bool // it counts in runner.stuck
	abandoned bool

	// single is the array behind tasks for a run outside a batch, which saves an allocation.
	single [1]*task
}

func newWorker(r *runner) *worker {
	w := &worker{runner: r}
	w.timer = newLazyTimer(w.onDeadline)
	return w
}

func (w *worker) loop() {
	w.goid.Store(goroutineID())
	defer w.timer.stop()
	for alive := true; alive; {
		work, ok := w.runner.queue.pop()
		switch {
		case !ok:
			return
		case work.batch != nil:
			alive = w.runBatch(work.batch)
		default:
			alive = w.runTask(work.task)
		}
	}
}

// runTask runs one job. It returns false if the worker has been replaced and must exit.
func (w *worker) runTask(t *task) (alive bool) {
	t.moveTo(phaseRunning)
	if !w.runner.confirm(t) {
		return true
	}
	r := &t.ownRun
	r.single[0] = t
	r.tasks = r.single[:]
	r.ctx = &t.ctx
	w.begin(r)
	exited := true
	defer func() {
		// After runtime.Goexit the deferred calls run and the goroutine ends.
		if exited && w.endTask(t, errGoexit) {
			w.runner.startWorker()
		}
	}()
	err := w.call(t)
	exited = false
	return w.endTask(t, err)
}

// runBatch is runTask for a batch.
func (w *worker) runBatch(b *batch) (alive bool) {
	defer w.runner.batcher.forget(b)
	tasks := w.runner.batcher.collect(w.runner.handlerCtx, b)
	tasks = slices.DeleteFunc(tasks, func(t *task) bool { return !w.runner.confirm(t) })
	if len(tasks) == 0 {
		return true
	}
	r := &run{tasks: tasks}
	r.ctx = &runContext{run: r, ctx: w.runner.handlerCtx}
	r.bulk = newBulkCall(r)
	w.begin(r)
	r.bulk.execute()
	r.ctx.cancel(nil)
	_, alive = w.end(r)
	return alive
}

// begin occupies the slot and starts the time limit, which is the longest of the run's jobs.
func (w *worker) begin(r *run) {
	r.worker = w
	r.started = time.Now()
	limit := w.runner.settings.timeLimit(r.tasks[0].job)
	for _, t := range r.tasks {
		w.attach(t, r)
		own := w.runner.settings.timeLimit(t.job)
		if limit > 0 && (own == 0 || own > limit) {
			limit = own
		}
	}
	w.runner.running.Add(1)
	w.mu.Lock()
	w.current.Store(r)
	r.limit = limit
	if limit > 0 {
		r.setDeadlineLocked(r.started.Add(limit))
	}
	w.mu.Unlock()
	for _, t := range r.tasks {
		w.runner.events.emitStarted(t)
	}
}

// attach prepares the context and the copy of the job that the handler gets.
func (w *worker) attach(t *task, r *run) {
	t.ctx.task = t
	t.ctx.run = r
	t.ctx.ctx = w.runner.handlerCtx
	if t.loss != nil {
		t.ctx.ctx = t.loss.ctx
	}
	t.handlerJob = *t.job
	if t.job.MaxAttempts == 0 { // Only the copy gets the limit, so a retry follows the policy of its own time.
		t.handlerJob.MaxAttempts = t.settings.policy.MaxAttempts(t.job.Type)
	}
	if t.job.mayHaveCheckpoint() {
		t.beginCheckpoints()
	}
	// A broker that counts runs itself may redeliver the body with its first due time.
	isFirstRun := t.delivery.Attempt <= 1 && t.delivery.Deferred == 0
	if due, ok := t.job.DueAt(); ok && isFirstRun {
		t.waited = max(r.started.Sub(due), 1)
	}
}

// call runs the handler and turns a panic into an error.
func (w *worker) call(t *task) (err error) {
	defer func() {
		// recover returns nil both for an ordinary return and for Goexit;
		// panic(nil) arrives as *runtime.PanicNilError.
		if v := recover(); v != nil {
			err = w.reportPanic(t, v, debug.Stack())
		}
	}()
	return t.handler(&t.ctx, &t.handlerJob)
}

// reportPanic emits eventkind.Panicked and returns the job's result.
func (w *worker) reportPanic(t *task, value any, stack []byte) error {
	err := fmt.Errorf("panic: %v", value)
	if cause, ok := value.(error); ok {
		err = fmt.Errorf("panic: %w", cause)
	}
	w.runner.events.emitTask(eventkind.Panicked, t, func(ev *Event) {
		ev.Err = err
		ev.Stack = stack
	})
	return &Result{Status: StatusRetry, Err: opaque{err}} // a Result inside a panic value is not a decision
}

// opaque hides an error's chain from errors.Is and errors.As.
type opaque struct{ error }

// end frees the slot after a run. alive is false if the run was abandoned. Otherwise its time limit
// cannot change any more.
func (w *worker) end(r *run) (cost time.Duration, alive bool) {
	w.mu.Lock()
	w.current.Store(nil)
	abandoned := r.abandoned
	if r.stuck {
		w.runner.stuck.Add(-1)
	}
	w.mu.Unlock()
	if abandoned {
		return 0, false
	}
	cost = time.Since(r.started)
	w.runner.running.Add(-1)
	w.runner.recordReturn(cost)
	return cost, true
}

// endTask frees the slot and decides the job from the handler's result, unless it was abandoned.
func (w *worker) endTask(t *task, err error) (alive bool) {
	cost, alive := w.end(&t.ownRun)
	if !alive {
		w.reportLateReturn(t, err)
		return false
	}
	t.cost = cost
	w.decideResult(t, err, t.ownRun.limit)
	return true
}

// endMember is endTask for a job of a batch, whose slot stays occupied.
func (w *worker) endMember(r *run, t *task, err error) {
	w.mu.Lock()
	t.returned = true
	abandoned := t.abandoned
	limit := r.limit
	w.mu.Unlock()
	if abandoned {
		w.reportLateReturn(t, err)
		return
	}
	t.cost = time.Since(r.started)
	w.decideResult(t, err, limit)
}

func (w *worker) decideResult(t *task, err error, limit time.Duration) {
	cause := t.ctx.cause()
	t.ctx.cancel(nil)
	if err != nil {
		decided, result := t.finishResult()
		if decided {
			err = result
		}
	}
	injected := fault.At(fault.EngineHandled)
	if injected != nil {
		err = injected
	}
	d := w.runner.decisionFor(t, err, cause, limit)
	if err != nil {
		d = t.endCheckpoints(d, err)
	}
	w.runner.engine.endRun(t, d)
}

// reportLateReturn records the return of an abandoned handler, whose result is ignored.
func (w *worker) reportLateReturn(t *task, err error) {
	t.ctx.cancel(nil)
	c := t.checkpointer.Load()
	if c != nil && c.decided != nil {
		<-c.decided
	}
	w.runner.events.emitTask(eventkind.StuckReturned, t, func(ev *Event) {
		if ResultOf(err).Status == StatusSuccess {
			ev.Outcome = OutcomeSuccess
		}
	})
	// The abandoned handler has blocked the later jobs of its ordering key until now.
	w.runner.engine.advanceSequence(t.sequence)
}
