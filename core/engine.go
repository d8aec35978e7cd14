package core

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/notify"
)

// Engine fetches, runs and settles jobs for one replica of a process. Run may be called only once.
//
// Run starts these goroutines:
//   - the fetcher, which calls Receive, decodes, orders and isolates suspected poison jobs
//   - the admitter, which decides when jobs start, if there are stages or reserving pools
//   - one worker per slot, which runs handlers, and during a bulk call one goroutine per job
//   - the completer, which passes decisions to the stages before they are settled
//   - the settler, which calls Settle
//   - as needed, one each for prefetch control, lease renewal, a DeadSink, a RetryHolder
//     and every reserving pool
//
// mu guards the fields below it and is never held during a call to a driver, listener or handler.
// It is acquired before the locks of the task queue and the gate.
type Engine struct {
	cfg    EngineConfig
	policy Policy
	gate   *Gate

	source    Source
	caps      Capabilities
	sequencer sequencer
	revoked   revokedLanes
	queue     *taskQueue
	settle    settler
	loss      lossGroups

	prefetch prefetchControl

	stages    []*Stage
	admitter  *admitter // nil if no job can have to wait
	batcher   *batcher  // nil without bulk handlers
	completer completer

	concurrency atomic.Int64  // see SetConcurrency
	resized     chan struct{} // capacity 1; signalled when concurrency changes

	handlerCtx     context.Context // parent of the handlers' contexts; cancelled by a forced shutdown
	cancelHandlers context.CancelCauseFunc
	aborting       chan struct{} // closed by Abort
	abortOnce      sync.Once
	winding        chan struct{} // closed by WindDown
	draining       chan struct{} // closed when the shutdown has stopped fetching
	windOnce       sync.Once
	failing        chan struct{} // closed by fail
	quit           chan struct{} // closed after draining, to stop the background goroutines
	wake           chan struct{} // capacity 1; wakes the fetcher
	workers        sync.WaitGroup
	background     sync.WaitGroup

	undecided atomic.Int64  // deliveries without a decision
	idle      chan struct{} // capacity 1; signalled when undecided reaches 0

	running  atomic.Int64
	stuck    atomic.Int64
	finished atomic.Int64
	avgCost  atomic.Int64 // moving average of handler run time, in nanoseconds
	bodySize int          // estimated bytes per delivery; written by the fetcher under mu
	arrivals int64        // deliveries so far; owned by the fetcher

	mu            sync.Mutex
	inFlight      int // unsettled deliveries, plus one during a Receive
	gated         int // the part of inFlight that the gate counts; see exemptFromGate
	tasks         taskSet
	flows         flows
	slots         map[*worker]struct{}
	empty         []chan struct{} // closed when inFlight reaches 0
	stopping      bool            // fetching has stopped permanently
	windingDown   bool            // another engine is replacing this one; see WindDown
	paused        bool
	cancelReceive context.CancelFunc // cancels the Receive in progress
	failure       error
	health        health
}

// Run opens the source and processes jobs until ctx is done or Abort or WindDown is called. When
// ctx is done it shuts down gracefully: it stops fetching, waits up to ShutdownTimeout for running
// handlers, then cancels them and requeues their jobs.
//
// Run waits for all its goroutines except abandoned handlers, and returns:
//   - nil if every job was settled or requeued
//   - *UnsettledError if the broker did not confirm that
//   - *SetupError if retrying cannot help
//   - ErrTooManyStuck when MaxStuck is reached
//   - any other error if the source could not be opened
func (e *Engine) Run(ctx context.Context) error {
	source, err := e.open(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // shut down while opening
	case err != nil:
		return err
	}
	defer e.attachPools()()
	e.mu.Lock()
	e.source = source
	e.flows.init(source, e.caps)
	e.mu.Unlock()
	e.refreshStatus()
	e.gate.join(e)
	defer e.gate.leave(e)

	fetchCtx, stopFetch := context.WithCancel(ctx)
	defer stopFetch()
	e.resizeWorkers()
	e.background.Go(e.settle.loop)
	if e.cfg.DeadSink != nil {
		e.background.Go(e.settle.sinkLoop)
	}
	if x, ok := source.(Extender); ok {
		e.background.Go(func() { e.extendLoop(x) })
	}
	e.prefetch.start(fetchCtx, e)
	if e.admitter != nil {
		e.admitter.start(fetchCtx)
		e.background.Go(e.completeLoop)
	}
	e.background.Go(func() { e.fetchLoop(fetchCtx) })

	for {
		select {
		case <-e.resized:
			e.applyConcurrency()
			continue
		case <-ctx.Done():
		case <-e.aborting:
		case <-e.failing:
		case <-e.winding:
			e.windDown(ctx, stopFetch)
		}
		return e.shutdown(stopFetch)
	}
}

// open subscribes and verifies that the source has the capabilities that the process needs.
func (e *Engine) open(ctx context.Context) (Source, error) {
	binding := e.cfg.Binding
	binding.Concurrency = e.Concurrency()
	source, err := e.cfg.Driver.OpenSource(ctx, binding, notices{e})
	if err != nil {
		return nil, err
	}
	e.caps = source.Capabilities()
	err = CheckCapabilities(e.cfg.Binding, e.caps, e.cfg.Transport)
	if err == nil && e.cfg.DeadSink == nil {
		err = checkDeadLetterCap(e.cfg.Binding, e.caps, e.cfg.Transport)
	}
	if err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		return nil, errors.Join(err, source.Close(closing))
	}
	return source, nil
}

// Pause stops fetching and requeues prefetched jobs. Running jobs finish. A paused engine stays
// ready.
func (e *Engine) Pause() { e.setPaused(true) }

// Resume undoes Pause.
func (e *Engine) Resume() { e.setPaused(false) }

func (e *Engine) setPaused(paused bool) {
	e.mu.Lock()
	e.paused = paused
	e.mu.Unlock()
	e.interrupt()
	e.refreshStatus()
}

// interrupt cancels any Receive in progress and wakes the fetcher.
func (e *Engine) interrupt() {
	e.mu.Lock()
	if e.cancelReceive != nil {
		e.cancelReceive()
	}
	e.mu.Unlock()
	e.wakeFetcher()
}

func (e *Engine) wakeFetcher() { notify.Wake(e.wake) }

// Running returns the number of running handlers.
func (e *Engine) Running() int { return int(e.running.Load()) }

// Held returns the number of deliveries that are not settled: running, waiting or prefetched.
func (e *Engine) Held() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.tasks)
}

// Stuck returns the number of abandoned handlers that have not returned.
func (e *Engine) Stuck() int { return int(e.stuck.Load()) }

// Finished returns the number of deliveries that have left the engine.
func (e *Engine) Finished() int64 { return e.finished.Load() }
