package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Time limits of the shutdown steps that follow ShutdownTimeout.
const (
	cancelGrace  = time.Second            // for handlers to notice their cancellation; at least EngineConfig.Grace
	settleWait   = 3 * time.Second        // for the last settlements
	closeTimeout = 3 * time.Second        // for the source to requeue unsettled deliveries
	abortWait    = 150 * time.Millisecond // replaces each of these limits after Abort
	downTimeout  = time.Second            // replaces closeTimeout if the source is not ready
)

// shutdown drains the engine and closes the source. Handlers that outlast ShutdownTimeout are
// cancelled, and abandoned if they still do not return.
func (e *Engine) shutdown(stopFetch func()) error {
	e.stopFetching(stopFetch)
	close(e.draining)
	if !e.waitDecided(e.cfg.ShutdownTimeout, 0) {
		e.cancelHandlers(ErrStopping)
		if !e.waitDecided(max(cancelGrace, e.cfg.Grace), abortWait) {
			e.abandonRunning()
		}
	}
	e.waitEmpty()
	e.queue.close()
	close(e.quit)
	e.cancelHandlers(ErrStopping) // also unblocks an unresponsive DeadSink
	e.background.Wait()
	e.workers.Wait()
	e.completeHeld()
	e.completePending() // the stages must release these tasks' resources
	return e.closeSource()
}

// Abort forces an immediate shutdown: it cancels the handlers and makes one brief attempt to
// requeue their jobs. It is idempotent and may be called at any time.
func (e *Engine) Abort() { e.abortOnce.Do(func() { close(e.aborting) }) }

// fail starts a graceful shutdown after which Run returns err. The first error wins.
func (e *Engine) fail(err error) {
	e.mu.Lock()
	first := e.failure == nil
	if first {
		e.failure = err
	}
	e.mu.Unlock()
	if first {
		close(e.failing)
		e.refreshStatus()
	}
}

// stopFetching stops fetching and requeues unstarted jobs. It is idempotent.
func (e *Engine) stopFetching(stopFetch func()) {
	e.mu.Lock()
	again := e.stopping
	e.stopping = true
	e.mu.Unlock()
	if again {
		return
	}
	stopFetch()
	e.interrupt()
	e.releaseQueued()
	e.stopSource()
}

// waitDecided reports whether every in-flight job was decided within limit. After Abort it waits
// no longer than aborted.
func (e *Engine) waitDecided(limit, aborted time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	aborting := e.aborting
	for e.undecided.Load() > 0 {
		select {
		case <-e.idle:
		case <-timer.C:
			return e.undecided.Load() == 0
		case <-aborting:
			aborting = nil
			timer.Reset(min(limit, aborted))
		}
	}
	return true
}

// waitEmpty waits for the last settlements.
func (e *Engine) waitEmpty() {
	timer := time.NewTimer(settleWait)
	defer timer.Stop()
	empty, aborting := e.whenEmpty(), e.aborting
	for {
		select {
		case <-empty:
			return
		case <-timer.C:
			return
		case <-aborting:
			aborting = nil
			timer.Reset(abortWait)
		}
	}
}

// abandonRunning abandons all running handlers and requeues their jobs.
func (e *Engine) abandonRunning() {
	e.mu.Lock()
	slots := make([]*worker, 0, len(e.slots))
	for w := range e.slots {
		slots = append(slots, w)
	}
	e.mu.Unlock()
	for _, w := range slots {
		if t := w.current.Load(); t != nil {
			e.abandon(w, t, func(*Job) Decision { return released() })
		}
	}
}

// stopContext returns the context for Source.Stop and Source.Close.
func (e *Engine) stopContext() (context.Context, context.CancelFunc) {
	e.mu.Lock()
	up := e.health.source.Ready
	e.mu.Unlock()
	limit := closeTimeout
	if !up {
		limit = downTimeout
	}
	select {
	case <-e.aborting:
		limit = abortWait
	default:
	}
	return context.WithTimeout(context.Background(), limit)
}

func (e *Engine) stopSource() {
	ctx, cancel := e.stopContext()
	defer cancel()
	if err := e.source.Stop(ctx); err != nil {
		e.cfg.Logger.Warn("source.stop", "process", e.cfg.Binding.Process, "error", err)
	}
}

// closeSource closes the source, which requeues unsettled deliveries, and returns Run's result.
func (e *Engine) closeSource() error {
	ctx, cancel := e.stopContext()
	defer cancel()
	err := e.source.Close(ctx)
	e.mu.Lock()
	e.leaveGateLocked(e.gated) // a stopped engine must not block the gate
	left, failure := slices.Clone(e.tasks), e.failure
	e.mu.Unlock()
	if err == nil {
		for _, t := range left {
			e.emitTask(EventFinished, t, func(ev *Event) { ev.Outcome, ev.IDs = OutcomeReleased, []string{t.id()} })
		}
	}
	switch {
	case failure != nil:
		return failure
	case err != nil && len(left) > 0:
		unsettled := &UnsettledError{Process: e.cfg.Binding.Process, Err: err}
		for _, t := range left {
			unsettled.IDs = append(unsettled.IDs, t.id())
		}
		return unsettled
	case err != nil:
		e.cfg.Logger.Warn("source.close", "process", e.cfg.Binding.Process, "error", err)
	}
	return nil
}

// WindDown ends Run so that another engine can replace this one. It stops fetching and lets
// running handlers finish within their own time limits, ignoring ShutdownTimeout. The engine stays
// ready meanwhile. Abort or cancelling Run's context still shuts it down as usual. WindDown is
// idempotent and may be called at any time.
func (e *Engine) WindDown() { e.windOnce.Do(func() { close(e.winding) }) }

// windDown blocks until every in-flight job is decided or a shutdown begins.
func (e *Engine) windDown(ctx context.Context, stopFetch func()) {
	e.setWindingDown(true)
	defer e.setWindingDown(false)
	e.stopFetching(stopFetch)
	for e.undecided.Load() > 0 {
		select {
		case <-e.idle:
		case <-ctx.Done():
			return
		case <-e.aborting:
			return
		case <-e.failing:
			return
		}
	}
}

func (e *Engine) setWindingDown(windingDown bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.windingDown = windingDown
}

// UnsettledError lists the jobs that a shutdown could neither settle nor requeue. The broker will
// redeliver them.
type UnsettledError struct {
	Process string
	IDs     []string
	Err     error // why they could not be released
}

func (e *UnsettledError) Error() string {
	const shown = 20
	ids := e.IDs
	more := ""
	if len(ids) > shown {
		more = fmt.Sprintf(" and %d more", len(ids)-shown)
		ids = ids[:shown]
	}
	return fmt.Sprintf("process %s stopped with %d unsettled jobs, which stay with the broker and will run again: %s%s (%v)",
		e.Process, len(e.IDs), strings.Join(ids, ", "), more, e.Err)
}

func (e *UnsettledError) Unwrap() error { return e.Err }
