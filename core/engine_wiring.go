package core

// No part of the engine knows another part, or the Engine. Each declares a struct of links: the
// functions that it needs. This file is the complete list of those connections. A link is a method
// of another part, or a route from engine_routes.go where several parts are involved.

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

	e.fetcher = &fetcher{settings: s, events: e.events, stages: e.stages, gate: s.Gate, woken: newWakeChannel()}
	e.sequencer = newSequencer(s.Binding.Ordering)
	e.admitter = &admitter{
		settings: s, events: e.events, stages: e.stages,
		pools: reservingPools(s.Handlers), waits: newWaitList(), woken: newWakeChannel(),
	}
	e.admitter.load.Store(&waitLoad{})
	e.isolator = &isolator{events: e.events, gate: s.Gate, next: make(chan isolation, 1)}
	e.batcher = &batcher{settings: s, stages: e.stages, draining: draining, types: bulkTypes(s.Handlers)}
	e.batcher.load.Store(&batchLoad{})
	e.runner = &runner{
		settings: s, events: e.events, handlerCtx: handlerCtx, draining: draining,
		queue: newSlotQueue(), workers: map[*worker]struct{}{},
	}
	e.runner.setSlots(s.Binding.Concurrency)
	e.completer = &completer{stages: e.stages, handlerCtx: handlerCtx, woken: newWakeChannel()}
	e.settler = &settler{
		settings: s, events: e.events,
		pendingAdded: newWakeChannel(), deadAdded: newWakeChannel(), resultsAdded: newWakeChannel(),
	}

	e.ledger = newLedger(s.Gate)
	e.lanes = newLaneControl(e.budget)
	e.losses = newLossGroups(handlerCtx)
	e.prefetch = &prefetchControl{fetched: newWakeChannel()}
	e.health = &health{queue: s.Binding.Queue, events: e.events, haltChanged: e.fetcher.interrupt, failed: make(chan struct{})}
}

// linkStartingParts connects the parts that a job passes before it has a slot.
func (e *Engine) linkStartingParts() {
	e.fetcher.fetcherLinks = fetcherLinks{
		budget:            e.budget,
		isHalted:          e.health.isHalted,
		beginReceive:      e.beginReceive,
		endReceive:        e.register,
		pauseLane:         e.lanes.pauseFor,
		assignBulk:        func(t *task) { e.batcher.assign(t, e.subscription.Load().caps.InPlace) },
		dispatch:          e.order,
		decide:            e.decide,
		requeue:           e.requeue,
		requeueUnstarted:  e.requeueUnstarted,
		requeuePrefetched: func() { e.requeueSurplus(e.withdraw(isPrefetched)) },
		report:            e.health.reporter(operationReceive),
		fail:              e.health.fail,
	}
	e.prefetch.prefetchLinks = prefetchLinks{
		budget:     e.budget,
		sample:     e.runner.sample,
		hasPending: e.admitter.hasPending,
		raiseCost:  e.runner.raiseCost,
		stalled:    e.fetcher.onStall,
	}
	e.admitter.admitterLinks = admitterLinks{
		budget:           e.budget,
		isHalted:         func() bool { return e.health.isHalted() || e.settings.Gate.isClosed() },
		mayReplace:       e.storesPostponedEnvelope,
		reviewed:         e.onLoadChange,
		admit:            e.enqueue,
		decide:           e.decide,
		keepOrder:        e.keepOrder,
		requeue:          e.requeue,
		requeueSurplus:   e.requeueSurplus,
		requeueUnstarted: e.requeueUnstarted,
		report:           e.health.reporter(operationAdmit),
	}
	e.isolator.isolatorLinks = isolatorLinks{
		replaceDelivery: e.ledger.replaceDelivery,
		start:           func(t *task) { e.runner.queue.push(slotWork{task: t}) },
		decide:          e.decide,
		report:          e.health.reporter(operationReceive),
	}
	e.batcher.batcherLinks = batcherLinks{
		queue:            e.runner.queue.push,
		unqueue:          e.runner.queue.removeBatch,
		mayJoin:          e.sequencer.mayJoin,
		joined:           e.sequencer.joined,
		firstQueued:      e.runner.queue.first,
		grown:            e.onWindowChange,
		requeueUnstarted: e.requeueUnstarted,
	}
}

// linkFinishingParts connects the parts that run a job and store its outcome.
func (e *Engine) linkFinishingParts() {
	e.runner.runnerLinks = runnerLinks{
		confirm:       e.admitter.confirm,
		collect:       e.batcher.collect,
		forget:        e.batcher.forget,
		endRun:        e.endRun,
		stuckReturned: func(t *task) { e.advanceSequence(t.sequence) },
		fail:          e.health.fail,
	}
	e.completer.completerLinks = completerLinks{
		settle:      e.settle,
		delayed:     e.exemptFromGate,
		loadChanged: e.onLoadChange,
		report:      e.health.reporter(operationCommit),
	}
	e.settler.settlerLinks = settlerLinks{
		finish:   e.finish,
		redecide: e.redecide,
		delayed:  e.exemptFromGate,
		report:   e.health.reporter(operationSettle),
	}
}
