package core

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// runner owns the slots. Each slot is a worker that takes work from the runner's queue, calls the
// handler within its time limit and turns the result into a decision.
type runner struct {
	runnerLinks
	settings   *settings
	events     *emitter
	handlerCtx context.Context // parent of the handlers' contexts
	draining   <-chan struct{} // closed when a shutdown has stopped fetching
	ending     <-chan struct{} // closed when a shutdown or WindDown has stopped fetching
	queue      *slotQueue

	concurrency atomic.Int64
	running     atomic.Int64
	stuck       atomic.Int64
	cost        atomic.Int64 // moving average of handler run time, in nanoseconds
	progressed  atomic.Bool  // a handler has returned since the last call of sample

	// Workers start with the first delivery, because a host may have hundreds of idle engines.
	needed   atomic.Bool
	resizing sync.Mutex // taken before the queue's lock
	// active is set from the first resize until stop. No worker starts without it. resizing guards it.
	active bool

	exited  sync.WaitGroup
	mu      sync.Mutex // taken after a worker's
	workers map[*worker]struct{}
}

type runnerLinks struct {
	engine   runnerEngine
	batcher  runnerBatcher
	confirm  func(*task) bool
	fail     func(error)
	isPaused func() bool
}

// runnerEngine lists the methods of Engine that the runner's workers call.
type runnerEngine interface {
	endRun(*task, Decision)
	advanceSequence(*sequence)
}

// runnerBatcher lists the methods of the batcher that the runner's workers call.
type runnerBatcher interface {
	collect(context.Context, *batch) []*task
	forget(*batch)
}

func (r *runner) slots() int { return int(r.concurrency.Load()) }

// setSlots changes the number of slots. resize applies it.
func (r *runner) setSlots(n int) { r.concurrency.Store(int64(n)) }

// resize starts workers, or lets some exit when they are idle.
func (r *runner) resize() {
	r.resizing.Lock()
	defer r.resizing.Unlock()
	r.active = true
	r.resizeLocked()
}

// expectWork starts the workers at its first call.
func (r *runner) expectWork() {
	if r.needed.Swap(true) {
		return
	}
	r.resizing.Lock()
	defer r.resizing.Unlock()
	r.resizeLocked()
}

func (r *runner) resizeLocked() {
	if !r.active || !r.needed.Load() {
		return
	}
	for range r.queue.resize(r.slots()) {
		r.startWorker()
	}
}

func (r *runner) startWorker() {
	w := newWorker(r)
	r.mu.Lock()
	r.workers[w] = struct{}{}
	r.mu.Unlock()
	r.exited.Add(1)
	go func() {
		// The call is deferred so that it also runs after a handler's runtime.Goexit.
		defer r.removeWorker(w)
		w.loop()
	}()
}

// removeWorker frees the slot when a worker exits or its handler is abandoned, whichever is first.
func (r *runner) removeWorker(w *worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.workers[w]; ok {
		delete(r.workers, w)
		r.exited.Done()
	}
}

func (r *runner) listWorkers() []*worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.workers))
}

// abandonExcept abandons the running handlers and requeues their jobs, except for the runs that keep selects.
// It returns the number of those.
func (r *runner) abandonExcept(keep func(*run) bool) (kept int) {
	for _, w := range r.listWorkers() {
		current := w.current.Load()
		if current != nil && keep(current) {
			kept++
			continue
		}
		w.abandon(func(*task) Decision { return released() })
	}
	return kept
}

// isEnding reports whether the engine only waits for its running jobs.
func (r *runner) isEnding() bool { return notify.IsClosed(r.ending) }

// stop lets the workers finish the queued work and waits for them, but not for abandoned handlers.
func (r *runner) stop() {
	r.resizing.Lock()
	r.active = false
	r.resizing.Unlock()
	r.queue.close()
	r.exited.Wait()
}

func (r *runner) longestRunning(n int) []snapshot.RunningJob {
	var jobs []snapshot.RunningJob
	for _, w := range r.listWorkers() {
		current := w.current.Load()
		if current != nil {
			first := current.tasks[0].job
			jobs = append(jobs, snapshot.RunningJob{ID: first.ID, Type: first.Type, Started: current.started, Progressed: current.progressedAt()})
		}
	}
	smallsort.Stable(jobs, func(a, b snapshot.RunningJob) int { return a.Started.Compare(b.Started) })
	return jobs[:min(n, len(jobs))]
}

// recordReturn updates the moving average of handler run time. Workers do not synchronize here, so
// a sample can be lost.
func (r *runner) recordReturn(cost time.Duration) {
	average := max(int64(cost), 1)
	before := r.cost.Load()
	if before > 0 {
		average = max(before+(average-before)/16, 1)
	}
	r.cost.Store(average)
	if !r.progressed.Load() { // a load keeps the cache line shared between slots
		r.progressed.Store(true)
	}
}

// raiseCost corrects an average that running jobs have proved too low.
func (r *runner) raiseCost(least time.Duration) { r.cost.Store(max(r.cost.Load(), int64(least))) }

// sample is called once per tick of the prefetch control.
func (r *runner) sample() slotSample {
	return slotSample{
		busy:        int(r.running.Load()) >= r.slots(),
		progressed:  r.progressed.Swap(false),
		queuedTicks: r.queue.tick(),
	}
}

// decisionFor converts a handler's error to a decision. cause is the reason for its cancellation,
// or nil. After a timeout or shutdown, a retryable error is attributed to the cancellation, while
// any other result stands.
func (r *runner) decisionFor(t *task, err, cause error, limit time.Duration) Decision {
	job := t.job
	policy := &r.settings.policy
	if err != nil && errors.Is(cause, jobrun.ErrCancelled) {
		return cancelled()
	}
	if errors.Is(err, jobrun.ErrUnregistered) {
		d := t.decideUnregistered()
		if d.Reason != jobrun.ReasonPostponed {
			d.Error = errtext.Cut(err.Error(), maxErrorBytes)
		}
		return d
	}
	result := ResultOf(err)
	if result.Nuance == jobrun.Misfit {
		return t.decideMisfit(err)
	}
	if result.Status != StatusRetry {
		return policy.After(job, result)
	}
	switch {
	case errors.Is(cause, ErrStopping), errors.Is(cause, jobrun.ErrLost), r.isRequeueRequest(err):
		return released()
	case errors.Is(cause, jobrun.ErrTimedOut):
		result = timedOut(limit)
	}
	return policy.After(job, result)
}

// isRequeueRequest reports whether a handler returned ErrStopping during the shutdown. At other
// times it is an ordinary error, since the requeued job would run in a loop.
func (r *runner) isRequeueRequest(err error) bool {
	select {
	case <-r.draining:
		return errors.Is(err, ErrStopping)
	default:
		return false
	}
}
