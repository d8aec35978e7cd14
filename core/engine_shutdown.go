package core

import (
	"context"
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Time limits of the shutdown steps that follow ShutdownTimeout.
const (
	// cancelGrace lets handlers notice their cancellation. A longer EngineConfig.Grace replaces it.
	cancelGrace = time.Second
	// settleWait lets the broker confirm the last settlements.
	settleWait = 3 * time.Second
	// closeTimeout lets the source requeue the unsettled deliveries.
	closeTimeout = 3 * time.Second
	// abortWait replaces each of these limits after Abort.
	abortWait = 150 * time.Millisecond
	// downTimeout replaces closeTimeout if the source is not ready.
	downTimeout = time.Second
)

// Abort forces an immediate shutdown: it cancels the handlers and makes one brief attempt to
// requeue their jobs. It is idempotent and may be called at any time.
func (e *Engine) Abort() { e.signals.abort.raise() }

// WindDown ends Run so that another engine can replace this one. It stops fetching and lets
// running handlers finish or yield within their own time limits, ignoring ShutdownTimeout. The engine stays
// ready meanwhile. Abort or cancelling Run's context still shuts it down as usual. WindDown is
// idempotent and may be called at any time.
func (e *Engine) WindDown() { e.signals.windDown.raise() }

// signals are the steps towards the end of Run. Each is raised once, in about this order.
type signals struct {
	windDown signal // Engine.WindDown was called
	abort    signal // Engine.Abort was called
	ending   signal // a shutdown or WindDown has stopped fetching
	draining signal // a shutdown has stopped fetching
	quit     signal // no job is in flight, or the shutdown has given up on it

	handlerCtx     context.Context // parent of the handlers' contexts; cancelled by a forced shutdown
	cancelHandlers context.CancelCauseFunc
}

// signal is a context that ends when it is raised.
type signal struct {
	context.Context
	raise context.CancelFunc
}

func newSignals(s *settings) signals {
	newSignal := func() signal {
		ctx, cancel := context.WithCancel(context.Background())
		return signal{Context: ctx, raise: cancel}
	}
	values := context.Background()
	for _, x := range s.Extensions {
		if x.Context != nil {
			values = x.Context(values)
		}
	}
	all := signals{windDown: newSignal(), abort: newSignal(), ending: newSignal(), draining: newSignal(), quit: newSignal()}
	all.handlerCtx, all.cancelHandlers = context.WithCancelCause(s.warnings.Attach(values))
	return all
}

// stopFetching requeues the unstarted jobs, after the fetcher's context has ended.
func (e *Engine) stopFetching(source Source) {
	e.requeueUnstarted()
	ctx, cancel := e.stopContext()
	defer cancel()
	if err := source.Stop(ctx); err != nil {
		e.settings.Logger.Warn("source.stop", "process", e.settings.Binding.Process, "error", err)
	}
}

// waitForHandlers blocks until every job is decided or a shutdown begins.
func (e *Engine) waitForHandlers(ctx context.Context) {
	for !e.ledger.allDecided() {
		select {
		case <-e.ledger.drained:
		case <-ctx.Done():
			return
		case <-e.signals.abort.Done():
			return
		case <-e.health.failed:
			return
		}
	}
}

// drain waits for the jobs in flight and ends the engine's goroutines. Handlers that outlast
// ShutdownTimeout are cancelled, and abandoned if they still do not return. Results wait as long for a broker that is away.
func (e *Engine) drain() {
	began := time.Now()
	e.signals.draining.raise()
	if !e.waitUntil(e.ledger.allDecided, e.settings.ShutdownTimeout, 0) {
		e.signals.cancelHandlers(ErrStopping)
		if !e.waitUntil(e.ledger.allDecided, max(cancelGrace, e.settings.Grace), abortWait) {
			e.abandonHandlers()
		}
	}
	e.waitUntil(e.ledger.allReported, math.MaxInt64, 0) // A report limits its own run time.
	e.waitUntil(e.ledger.isEmpty, settleWait, abortWait)
	e.waitUntil(e.ledger.holdsNoJob, e.settings.ShutdownTimeout-time.Since(began), 0)
	e.signals.quit.raise()
	e.signals.cancelHandlers(ErrStopping)
	e.background.Wait()
	e.runner.stop()
	e.completer.flush()
}

// abandonHandlers requeues the jobs whose handlers ignore their cancellation. A job that uses checkpoints
// would continue elsewhere beside its handler, so it stays until that returns, its time limit passes, or
// Abort is called. So does a job with jobrun.KeepSlot, whatever its time limit.
func (e *Engine) abandonHandlers() {
	saving := 0
	kept := e.runner.abandonExcept(func(r *run) bool {
		if r.usesCheckpoints() {
			saving++
			return true
		}
		return r.keepsSlot.Load()
	})
	if kept == 0 {
		return
	}
	if saving > 0 {
		e.settings.Logger.Warn("checkpoint.awaited", "process", e.settings.Binding.Process, "jobs", saving,
			"detail", "the shutdown waits for the next save: make the handler save more often, or return when its context ends")
	}
	e.waitUntil(e.ledger.allDecided, math.MaxInt64, 0)
	e.runner.abandonExcept(func(*run) bool { return false })
}

// waitUntil reports whether a condition of the ledger came true within limit. After Abort it waits
// no longer than aborted.
func (e *Engine) waitUntil(condition func() bool, limit, aborted time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	abort := e.signals.abort.Done()
	for !condition() {
		select {
		case <-e.ledger.drained:
		case <-timer.C:
			return condition()
		case <-abort:
			abort = nil
			timer.Reset(min(limit, aborted))
		}
	}
	return true
}

// stopContext returns the context for Source.Stop and Source.Close.
func (e *Engine) stopContext() (context.Context, context.CancelFunc) {
	limit := closeTimeout
	switch {
	case e.signals.abort.Err() != nil:
		limit = abortWait
	case !e.health.isSourceReady():
		limit = downTimeout
	}
	return context.WithTimeout(context.Background(), limit)
}

// closeSource closes the source, which requeues unsettled deliveries, and returns Run's result.
func (e *Engine) closeSource(source Source) error {
	ctx, cancel := e.stopContext()
	defer cancel()
	err := source.Close(ctx)
	var unsettled []string
	left := e.ledger.close()
	e.endCustody(left)
	for _, t := range left {
		if err != nil {
			unsettled = append(unsettled, t.id())
			continue
		}
		e.events.emitTask(eventkind.Finished, t, func(ev *Event) {
			ev.Outcome = OutcomeReleased
			ev.IDs = []string{t.id()}
		})
	}
	failure := e.health.failureCause()
	switch {
	case failure != nil:
		return failure
	case len(unsettled) > 0:
		return &jobrun.UnsettledError{Process: e.settings.Binding.Process, IDs: unsettled, Err: err}
	case err != nil:
		e.settings.Logger.Warn("source.close", "process", e.settings.Binding.Process, "error", err)
	}
	return nil
}
