package core

import (
	"github.com/goconsumer/consumer/core/internal/flow"
)

// A part of the engine cannot reach the state of another part, or of the Engine. Each declares a
// struct of links to the methods that it calls, and this file sets all of them. A link is one of:
//   - a small interface, if the part calls several methods of the Engine or of one other part
//   - a function field, for a single method or one that tests replace
//   - the runner's slot queue
//
// A link has the name of the method that it calls. The methods of Engine are the routes in
// engine_routes.go and engine_requeue.go, which involve several parts.

// buildEngine creates the parts and connects them.
func buildEngine(s *settings) *Engine {
	e := &Engine{settings: s, signals: newSignals(s), resized: newWakeChannel()}
	e.subscription.Store(&subscription{})
	e.createParts()
	e.linkStartingParts()
	e.linkFinishingParts()
	return e
}

func newWakeChannel() chan struct{} { return make(chan struct{}, 1) }

func (e *Engine) createParts() {
	s := e.settings
	handlerCtx := e.signals.handlerCtx
	draining := e.signals.draining.Done()
	e.events = &emitter{settings: s}
	e.stages = newStageSet(s)

	e.fetcher = &fetcher{settings: s, events: e.events, stages: e.stages, gate: s.gate, woken: newWakeChannel(), options: newOptionWatch(s, e.events)}
	e.sequencer = newSequencer(s.Binding.Ordering, s.Binding.OrderBy)
	e.admitter = &admitter{
		settings: s, events: e.events, stages: e.stages,
		calls:          make([]stageCall, len(e.stages.list)),
		poolsByPattern: reservingPools(s.Handlers), waits: newWaitList(), woken: newWakeChannel(),
	}
	e.admitter.load.Store(&flow.WaitLoad{})
	e.isolator = &isolator{events: e.events, gate: s.Gate, member: s.gate, woken: newWakeChannel()}
	e.batcher = &batcher{settings: s, stages: e.stages, draining: draining, typesByPattern: bulkTypes(s.Handlers)}
	e.batcher.load.Store(&flow.BatchLoad{})
	e.runner = &runner{
		settings: s, events: e.events, handlerCtx: handlerCtx, draining: draining, ending: e.signals.ending.Done(),
		queue: newSlotQueue(), workers: map[*worker]struct{}{},
	}
	e.runner.setSlots(s.Binding.Concurrency)
	e.completer = &completer{stages: e.stages, handlerCtx: handlerCtx, woken: newWakeChannel()}
	e.settler = &settler{
		settings: s, events: e.events, draining: draining,
		pendingAdded: newWakeChannel(), deadAdded: newWakeChannel(), resultsAdded: newWakeChannel(),
	}

	e.ledger = newLedger(s.gate)
	e.lanes = newLaneControl(e.budget)
	e.losses = newLossGroups(handlerCtx, e.reportLosses)
	e.prefetch = &prefetchControl{arrived: newWakeChannel()}
	e.pacer = flow.NewPacer(draining)
	e.health = &health{queue: s.Binding.Queue, events: e.events, interrupt: e.fetcher.interrupt, failed: make(chan struct{})}
}

// linkStartingParts connects the parts that a job passes before it has a slot.
func (e *Engine) linkStartingParts() {
	e.fetcher.fetcherLinks = fetcherLinks{
		engine:    e,
		health:    e.health,
		pauseLane: e.lanes.pauseLane,
	}
	e.prefetch.prefetchLinks = prefetchLinks{
		budget:      e.budget,
		sample:      e.runner.sample,
		raiseCost:   e.runner.raiseCost,
		hasPending:  e.admitter.hasPending,
		markStalled: e.fetcher.markStalled,
	}
	e.admitter.admitterLinks = admitterLinks{
		interrupt: e.fetcher.interrupt,
		engine:    e,
		report:    e.health.report,
	}
	e.isolator.isolatorLinks = isolatorLinks{
		queue:           e.runner.queue,
		replaceDelivery: e.ledger.replaceDelivery,
		admitter:        e.admitter,
		isHalted:        e.health.isHalted,
		engine:          e,
		report:          e.health.report,
	}
	e.batcher.batcherLinks = batcherLinks{
		engine:  e,
		queue:   e.runner.queue,
		mayJoin: e.sequencer.mayJoin,
		joined:  e.sequencer.joined,
	}
}

// linkFinishingParts connects the parts that run a job and store its outcome.
func (e *Engine) linkFinishingParts() {
	e.runner.runnerLinks = runnerLinks{
		engine:   e,
		batcher:  e.batcher,
		confirm:  e.admitter.confirm,
		fail:     e.health.fail,
		isPaused: e.health.isPaused,
	}
	e.completer.completerLinks = completerLinks{
		AwaitPace: e.pacer.AwaitPace,
		engine:    e,
		report:    e.health.report,
	}
	e.settler.settlerLinks = settlerLinks{
		engine: e,
		report: e.health.report,
	}
}
