package core

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/loopwatch"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// Engine fetches, runs and settles jobs for one replica of a process. Run may be called only once.
type Engine struct {
	// The engine has no state of its jobs and no lock. It builds its parts (engine_wiring.go), passes
	// jobs from one to the next (engine_routes.go), and starts and stops them.

	// These never change, and every part may use them.
	settings *settings
	events   *emitter
	stages   *stageSet

	// These hold jobs, in the order of a job's path.
	fetcher   *fetcher
	sequencer *sequencer
	admitter  *admitter
	isolator  *isolator
	batcher   *batcher
	runner    *runner
	completer *completer
	settler   *settler

	// These count and watch jobs.
	ledger   *ledger
	lanes    *laneControl
	losses   *lossGroups
	prefetch *prefetchControl
	pacer    *flow.Pacer
	health   *health

	subscription atomic.Pointer[subscription] // empty until the source is open
	signals      signals
	resized      chan struct{} // capacity 1; signalled when the concurrency changes
	background   sync.WaitGroup
}

// subscription is an open source and what follows from its capabilities.
type subscription struct {
	source Source
	caps   Capabilities
	limits flow.Limits
	// isKeyed means that the broker files the jobs under keys.
	isKeyed bool
}

// NewEngine validates cfg, applies its defaults and returns an engine that is ready to Run.
func NewEngine(cfg EngineConfig) (*Engine, error) {
	s, err := newSettings(cfg)
	if err != nil {
		return nil, err
	}
	return buildEngine(s), nil
}

// Run opens the source and processes jobs until ctx is done or Abort or WindDown is called. When
// ctx is done it shuts down gracefully: it stops fetching, waits up to ShutdownTimeout for running
// handlers, then cancels them and requeues their jobs.
//
// Run waits for all its goroutines except abandoned handlers, and returns:
//   - nil if every job was settled or requeued
//   - *jobrun.UnsettledError if the broker did not confirm that
//   - *SetupError if retrying cannot help
//   - jobrun.ErrTooManyStuck when MaxStuck is reached
//   - any other error if the source could not be opened
func (e *Engine) Run(ctx context.Context) error {
	sub, err := e.open(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // a shutdown has interrupted the opening
	case err != nil:
		return err
	}
	e.subscription.Store(sub)
	detachPools := e.settings.Handlers.attachPools(e.health.addPool)
	defer detachPools()
	leaveGate := e.settings.gate.Join(e.fetcher.interrupt)
	defer leaveGate()
	e.health.setOpened()

	fetching, endFetching := context.WithCancel(ctx)
	e.start(fetching, sub)
	windDown := e.serve(ctx)
	e.health.setStopping(windDown)
	endFetching()
	e.settings.announceStopping()
	e.stopFetching(sub.source)
	e.signals.ending.raise()
	if windDown {
		e.waitForHandlers(ctx)
		e.health.setStopping(false)
	}
	e.drain()
	return e.closeSource(sub.source)
}

// open subscribes and verifies that the source has the capabilities that the process needs.
func (e *Engine) open(ctx context.Context) (*subscription, error) {
	s := e.settings
	binding := s.Binding
	binding.Concurrency = e.Concurrency()
	for _, x := range s.Extensions {
		if x.Subscriber != nil {
			binding.Subscriber = x.Subscriber()
		}
	}
	source, err := s.Driver.OpenSource(ctx, binding, notices{engine: e})
	if err != nil {
		return nil, err
	}
	caps := source.Capabilities()
	err = CheckCapabilities(binding, caps, s.Transport)
	if err == nil && s.DeadSink == nil {
		err = checkDeadLetterCap(binding, caps, s.Transport)
	}
	if err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		return nil, errors.Join(err, source.Close(closing))
	}
	return &subscription{source: source, caps: caps, limits: e.attachFlowControl(source, caps), isKeyed: caps.Keyed && binding.IsKeyed()}, nil
}

// attachFlowControl connects the source's optional means of flow control and returns the limits of
// the fetch budget.
func (e *Engine) attachFlowControl(source Source, caps Capabilities) flow.Limits {
	s := e.settings
	limits := flow.Limits{
		Prefetch:    max(s.Prefetch, 0),
		BulkSize:    s.Binding.BulkSize,
		BulkBytes:   s.Handlers.largestBulk().MaxBytes,
		MaxBulkSize: bounds.MaxBulkSize,
		OnlyBulk:    len(s.Handlers.types) == len(e.batcher.typesByPattern),
		NoPrefetch:  caps.NoPrefetch,
	}
	if pauser, ok := source.(LanePauser); ok && caps.Lanes {
		e.lanes.attach(pauser)
		limits.PausesLanes = true
	}
	// Requeueing prefetched jobs would break their order, or be useless because no other consumer
	// can read the lane.
	ordersInMemory := s.Binding.Ordering != OrderingNone && !caps.Keyed
	if caps.Lanes || ordersInMemory {
		return limits
	}
	if pusher, ok := source.(Prefetcher); ok {
		limits.FixedPrefetch = !e.prefetch.attach(pusher, e.Concurrency())
	}
	if limits.FixedPrefetch {
		return limits
	}
	limits.Tick = prefetchTick
	if s.Binding.Priority == PriorityLevels {
		limits.Tick = priorityTick
	}
	return limits
}

// start starts the goroutines of the parts. Those that start jobs end with fetching, and the
// others when the engine has drained.
func (e *Engine) start(fetching context.Context, sub *subscription) {
	quit := e.signals.quit
	start := e.background.Go

	e.runner.resize()
	start(func() { e.settler.run(quit, sub.source, sub.caps) })
	if e.settings.DeadSink != nil {
		start(func() { e.settler.runSink(quit) })
	}
	if extender, ok := sub.source.(Extender); ok {
		start(func() { renewLeases(quit, e.settings, extender, e.ledger) })
	}
	if sub.limits.PausesLanes {
		start(func() { e.lanes.run(quit) })
	}
	if sub.limits.Tick > 0 {
		start(func() { e.prefetch.run(fetching, sub.limits.Tick) })
	}
	if e.admitter.isNeeded() {
		start(func() { e.admitter.run(fetching) })
		start(func() { e.completer.run(quit) })
	}
	for _, pool := range e.admitter.poolsByPattern {
		start(func() { e.admitter.reserveWorkers(fetching, pool) })
	}
	if retries, ok := sub.source.(RetryHolder); ok && e.stages.watchesRetries() {
		start(func() { expediteRetries(fetching, retries, e.stages, sub.isKeyed) })
	}
	start(func() { e.isolator.run(fetching, quit.Done(), sub.source) })
	start(func() { e.fetcher.run(fetching, sub.source) })
}

// serve applies changes of the concurrency until the engine is to stop. It reports whether WindDown
// is the reason.
func (e *Engine) serve(ctx context.Context) (windDown bool) {
	for {
		select {
		case <-e.resized:
			e.runner.resize()
			e.onWindowChange()
		case <-e.signals.windDown.Done():
			return true
		case <-ctx.Done():
			return false
		case <-e.signals.abort.Done():
			return false
		case <-e.health.failed:
			return false
		}
	}
}

// Status returns the engine's health. It is ready when the source is subscribed and fetching or
// paused, and jobs can be started and settled.
func (e *Engine) Status() Status {
	if e.settler.loop.IsBlocked() || e.fetcher.loop.IsBlocked() {
		return Status{Reason: loopwatch.Reason}
	}
	return e.health.status()
}

// Pause stops fetching and requeues prefetched jobs. Running jobs finish or yield. A paused engine stays
// ready.
func (e *Engine) Pause() { e.health.setPaused(true) }

// Resume undoes Pause.
func (e *Engine) Resume() { e.health.setPaused(false) }

// Concurrency returns the current number of slots.
func (e *Engine) Concurrency() int { return e.runner.slots() }

// SetConcurrency changes the number of slots, before or during Run; 0 restores the configured
// number. Running handlers are not interrupted. As at startup, pools limit it to their size.
func (e *Engine) SetConcurrency(n int) {
	n = cmp.Or(max(n, 0), e.settings.Binding.Concurrency)
	e.runner.setSlots(e.settings.Handlers.limitConcurrency(n))
	notify.Wake(e.resized)
}

// Slots returns the number of jobs that can run at once: Concurrency, unless the ordering or the
// source allows fewer.
func (e *Engine) Slots() int {
	if e.settings.Binding.Ordering == OrderingQueue {
		return 1
	}
	if limiter, ok := e.subscription.Load().source.(SlotLimiter); ok && limiter.MaxSlots() > 0 {
		return min(e.Concurrency(), limiter.MaxSlots())
	}
	return e.Concurrency()
}

// Running returns the number of running handlers.
func (e *Engine) Running() int { return int(e.runner.running.Load()) }

// Held returns the number of deliveries that are not settled: running, waiting or prefetched.
func (e *Engine) Held() int { return int(e.ledger.size.Load()) }

// Stuck returns the number of handlers that have ignored their cancellation and not returned.
func (e *Engine) Stuck() int { return int(e.runner.stuck.Load()) }

// Finished returns the number of deliveries that have left the engine.
func (e *Engine) Finished() int64 { return e.ledger.finished.Load() }

// LongestRunning returns up to n running jobs, the oldest first.
func (e *Engine) LongestRunning(n int) []snapshot.RunningJob { return e.runner.longestRunning(n) }

// notices implements Notices.
type notices struct{ engine *Engine }

func (n notices) State(s Status) { n.engine.health.setSource(s) }

func (n notices) Event(ev *Event) { n.engine.events.emit(ev) }

// Revoking ignores the deadline, which the driver enforces by closing Delivery.Lost.
func (n notices) Revoking(lanes []Lane, _ time.Time) <-chan struct{} { return n.engine.revoke(lanes) }
