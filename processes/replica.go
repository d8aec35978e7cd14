package processes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// replica runs one engine at a time and replaces it when it exits.
type replica struct {
	process *process
	index   int
	logger  *slog.Logger

	tried    atomic.Bool // an engine has become ready or has failed
	restarts atomic.Int64
	finished atomic.Int64 // deliveries that the previous engines have finished

	subscription subscription
	unreachable  warn.Outage

	controlMu sync.Mutex // serializes applyControls, so that the latest state wins

	mu        sync.Mutex
	engine    engine   // nil between runs
	lastError string   // why engine is nil
	retired   []engine // previous engines that still have stuck handlers
}

// panicError is a panic recovered from an engine or a hook.
type panicError struct{ value any }

func (e *panicError) Error() string { return fmt.Sprintf("panicked: %v", e.value) }

func panicked(err error) bool {
	_, ok := errors.AsType[*panicError](err)
	return ok
}

// runOnce creates an engine and runs it until it exits. up is the time since it first became
// ready, or 0 if it never did.
func (r *replica) runOnce(ctx context.Context) (up time.Duration, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &panicError{v}
			r.logger.Error("process.panicked", "error", mask.URL(err.Error()), "stack", string(debug.Stack()))
		}
	}()
	defer r.subscription.releaseUnused()
	recycler, end := newRecycler(r.process.winding, r.process.spec.Recycle)
	defer end()
	var readySince atomic.Pointer[time.Time]
	engine, closeAfter, err := r.newEngine(ctx, recycler, func(e *core.Event) {
		switch {
		case e.Kind == eventkind.Status && e.Status.Ready:
			now := time.Now()
			readySince.CompareAndSwap(nil, &now)
			r.process.host.pastStart.Store(r.process.spec.Name, true)
			r.tried.Store(true)
			r.unreachable.Ended(r.logger).Info("process.reachable")
		case e.Kind == eventkind.Finished:
			recycler.countJob(e)
		case e.Kind == eventkind.Panicked && e.Err != nil: // relayed events have no Err; the child calls the hook
			r.process.hookException(e.Err)
		}
	})
	if err != nil {
		return 0, err
	}
	defer closeAfter()
	r.setEngine(engine, "")
	defer r.retire(engine)
	r.applyControls()
	if _, aborted := r.process.flags(); aborted {
		engine.Abort()
	}
	defer context.AfterFunc(recycler.ctx, engine.WindDown)()
	err = engine.Run(ctx)
	if since := readySince.Load(); since != nil {
		up = max(time.Since(*since), 1)
	}
	recycled, ok := errors.AsType[*recycledError](context.Cause(recycler.ctx))
	_, unsettled := errors.AsType[*jobrun.UnsettledError](err)
	switch {
	case ctx.Err() == nil && ok && (err == nil || unsettled): // any other error is a crash while winding down
		recycled.unsettled = err
		err = recycled
	case ctx.Err() == nil && err == nil:
		err = errors.New("the engine ended without a reason")
	}
	return up, err
}

// relay passes a child's event to Options.Relayed.
func (r *replica) relay(e *core.Event) {
	e.Time = time.Now()
	e.Process = r.process.spec.Name
	e.Transport = r.process.spec.Transport
	e.Queue = r.process.spec.Queue
	for _, listener := range r.process.host.opts.Relayed {
		listener(e)
	}
}

func (r *replica) setEngine(e engine, lastError string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.engine = e
	r.lastError = lastError
}

// retire accumulates the count of an exited engine, and retains the engine if it has stuck
// handlers.
func (r *replica) retire(e engine) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished.Add(e.Finished())
	r.engine = nil
	if e.Stuck() > 0 {
		r.retired = append(r.retired, e)
	}
}

// stuckEngines returns the previous engines that still have stuck handlers and drops the rest.
func (r *replica) stuckEngines() []engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = slices.DeleteFunc(r.retired, func(e engine) bool { return e.Stuck() == 0 })
	return slices.Clone(r.retired)
}

// current returns the running engine, or nil.
func (r *replica) current() engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.engine
}

func (r *replica) abort() {
	if e := r.current(); e != nil {
		e.Abort()
	}
}

// applyControls passes the local pause and the override to the engine.
func (r *replica) applyControls() {
	r.controlMu.Lock()
	defer r.controlMu.Unlock()
	e := r.current()
	if e == nil { // runOnce applies them to the next engine
		return
	}
	paused, _ := r.process.flags()
	override := r.process.override()
	e.SetConcurrency(override.Concurrency)
	if paused || override.Paused {
		e.Pause()
	} else {
		e.Resume()
	}
}

// health returns the engine's status, or the reason that no engine is running.
func (r *replica) health() core.Status {
	r.mu.Lock()
	e, lastError := r.engine, r.lastError
	r.mu.Unlock()
	switch {
	case e != nil:
		return e.Status()
	case lastError != "":
		return core.Status{Reason: lastError}
	}
	return core.Status{Reason: "not subscribed yet to " + r.process.spec.Queue}
}

// addTo adds the replica's counters to s.
func (r *replica) addTo(s *ProcessStatus) {
	if e := r.current(); e != nil {
		s.Slots += e.Slots()
		s.Running += e.Running()
		s.Held += e.Held()
		s.Stuck += e.Stuck()
		s.Finished += e.Finished()
		if c, ok := e.(*child); ok && c.pid.Load() > 0 {
			s.PIDs = append(s.PIDs, int(c.pid.Load()))
			s.OverridePending = s.OverridePending || c.overridePending()
		}
	}
	for _, e := range r.stuckEngines() {
		s.Stuck += e.Stuck()
	}
	s.Finished += r.finished.Load()
	s.Restarts += r.restarts.Load()
}
