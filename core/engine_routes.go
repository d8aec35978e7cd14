package core

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// The routes pass tasks from one part to the next, in the order of this file. They keep no state and
// run in the goroutine of the part that gives the task up. Once a route has passed a task on, it
// must not use the task again.

// beginReceive reports whether a Receive may begin, and counts it if so.
//
// Another goroutine may requeue an ordered job at any time, and the Receive must not start a later
// job of that key. The order of the two statements covers both cases:
//  1. The job is requeued before forgetRequeuedKeys. Either the broker has it back already, or
//     isRequeuing counts it and no Receive begins.
//  2. The job is requeued afterwards. The sequencer keeps its key until the next call, so order
//     requeues the jobs of that key that the Receive returns.
func (e *Engine) beginReceive() bool {
	e.sequencer.forgetRequeuedKeys()
	return !e.isRequeuing() && e.ledger.beginReceive()
}

// isRequeuing reports whether ordered jobs are on their way back to the broker. requeue counts such
// a job in the sequencer, then in the ledger, and then takes it off the sequencer's count. Reading
// the ledger first could therefore miss the job in both.
func (e *Engine) isRequeuing() bool {
	return e.sequencer.requeuing.Load() > 0 || e.ledger.requeuing.Load() > 0
}

// endReceive counts the deliveries of one Receive.
func (e *Engine) endReceive(tasks []*task) {
	if len(tasks) > 0 {
		e.runner.expectWork()
	}
	isKeyed := e.subscription.Load().isKeyed
	for _, t := range tasks {
		t.keyed = isKeyed
	}
	e.losses.join(tasks)
	e.ledger.endReceive(tasks)
	if e.subscription.Load().caps.Lanes {
		e.lanes.add(tasks)
	}
	e.admitter.meetDemand(len(tasks))
	e.prefetch.onFetch()
	e.pacer.SetPace(flow.PlanPace(e.subscription.Load().limits, e.load(), len(tasks)))
}

// paceReceives follows a Receive. A source that takes turns among lanes or keys may have more jobs after a short one,
// and a pause would then limit its rate.
func (e *Engine) paceReceives() {
	sub := e.subscription.Load()
	if sub.caps.FullReceives && !sub.isKeyed {
		e.pacer.AwaitPace(time.Now())
	}
}

// assignBulk marks a decoded task that is to run in a batch.
func (e *Engine) assignBulk(t *task) {
	holdsItsKey := t.keyed && e.settings.Binding.Ordering == OrderingKey && t.job.OrderingKeyBy(e.settings.Binding.OrderBy) != ""
	e.batcher.assign(t, holdsItsKey || e.subscription.Load().caps.InPlace)
}

// order takes decoded tasks.
func (e *Engine) order(tasks []*task) {
	first, overtaking := e.sequencer.enter(tasks)
	e.requeue(overtaking)
	e.offer(first)
}

// offer takes tasks that their ordering lets start.
func (e *Engine) offer(tasks []*task) {
	e.hurryFor(tasks)
	e.enqueue(e.sendToAdmitter(tasks))
}

// hurryFor suspends pacing if another job may be waiting for one of the tasks: the next of its key, or of its workflow.
func (e *Engine) hurryFor(tasks []*task) {
	if slices.ContainsFunc(tasks, func(t *task) bool { return t.ordered || e.stages.isUnpaced(t) }) {
		e.pacer.Hurry()
	}
}

// sendToAdmitter returns the tasks to which no stage applies.
func (e *Engine) sendToAdmitter(tasks []*task) (others []*task) {
	staged := extract(&tasks, func(t *task) bool { return t.staged })
	if len(staged) > 0 {
		e.admitter.add(staged)
		e.prefetch.onArrival()
	}
	return tasks
}

// enqueue takes tasks that only need a slot.
func (e *Engine) enqueue(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	defer e.prefetch.onArrival()
	for len(tasks) > 0 {
		switch {
		case slices.ContainsFunc(tasks, isSuspect):
			tasks = e.isolate(tasks)
			continue
		case len(e.batcher.typesByPattern) == 0:
			e.runner.queue.pushTasks(tasks)
			return
		}
		tasks = e.addToBatches(tasks)
	}
}

func isSuspect(t *task) bool { return t.suspect }

// isolate passes the suspects to the isolator, and returns the tasks that may go on. If the gate has closed, those
// are requeued instead, because the suspect would have to wait for them.
func (e *Engine) isolate(tasks []*task) (others []*task) {
	others = slices.DeleteFunc(tasks, func(t *task) bool {
		if !t.suspect {
			return false
		}
		e.admitter.vacate(t)
		return e.isolator.take(t)
	})
	if e.settings.gate.IsClosed() || slices.ContainsFunc(others, isSuspect) {
		e.requeue(others)
		return nil
	}
	return others
}

// addToBatches returns further tasks that only need a slot, because those before them have joined
// a batch or ended.
func (e *Engine) addToBatches(tasks []*task) (more []*task) {
	next, late := e.batcher.add(tasks)
	more = e.sendToAdmitter(next)
	for _, t := range late {
		if t.staged {
			e.admitter.takeBack(t) // it releases the task's resources, and then calls keepOrder
		} else if !e.keepOrder(t) {
			more = append(more, t)
		}
	}
	return more
}

// keepOrder takes a task that has missed the batch of its predecessors, and makes it wait for them
// or follow them back to the broker. It reports false for a task that may go on.
func (e *Engine) keepOrder(t *task) bool {
	if !t.ordered {
		return false
	}
	kept, requeue := e.sequencer.takeBack(t)
	if requeue {
		e.requeue([]*task{t})
	}
	return kept || requeue
}

// endRun takes a task whose handler has returned or was abandoned.
func (e *Engine) endRun(t *task, d Decision) {
	t.decision = d
	wait := e.admitter.stages.ended(t)
	keepsAttempt := wait != nil && d.Failed()
	if keepsAttempt {
		if t.ordered { // later jobs would overtake a postponed one
			d = t.spare(released())
		} else {
			d = t.spare(waiting(t.job, wait, wait.Retry))
		}
	}
	e.overlap(t, d)
	e.decide(t, d)
}

// overlap lets the fetcher refill the slot of a task while its outcome is being stored. A job that is requeued must
// be back first, to keep its place. A batch would start with too few jobs.
func (e *Engine) overlap(t *task, d Decision) {
	if d.Verdict == VerdictRelease || t.batch != nil || !flow.Overlaps(t.cost, e.distance()) {
		return
	}
	e.ledger.markOverlapping(t)
	e.fetcher.wake()
}

// distance is Load.Distance. A Receive also waits for jobs to arrive, so a settlement stands for the call to the broker.
func (e *Engine) distance() time.Duration {
	return e.settler.roundTrip.Average() + e.admitter.roundTrip.Average()
}

// spare replaces the decision about a failed run with d, which uses no attempt. It keeps the error.
func (t *task) spare(d Decision) Decision {
	d.Error = t.decision.Error
	d.Spared = true
	t.decision = d
	return d
}

// decide takes a task with its decision, from any owner.
func (e *Engine) decide(t *task, d Decision) {
	if fault.At(fault.EngineDecided) != nil {
		d = released()
	}
	if d.Verdict == VerdictRelease {
		e.requeue([]*task{t})
		return
	}
	d = t.keepFinished(d)
	if d.Next != nil && d.Wait == nil {
		d.Next = d.Next.dueAfter(d.Delay)
	}
	d = t.holdIfDead(d)
	if d.Reason == reasonExpired {
		e.events.emitTask(eventkind.Expired, t, nil)
	}
	t.decision = d
	unblocks := t.blockedSequence()
	var behind []*task
	if t.staysFirst() {
		behind = e.withdrawBehind(t)
	}
	e.complete([]*task{t})
	e.requeueSurplus(behind)
	e.advanceSequence(unblocks)
}

// blockedSequence returns the sequence that may advance when t is decided, or nil. An abandoned
// handler blocks its key until it returns.
func (t *task) blockedSequence() *sequence {
	if t.abandoned {
		return nil
	}
	return t.sequence
}

// advanceSequence offers the next job of a sequence, which may be nil.
func (e *Engine) advanceSequence(q *sequence) {
	if q == nil {
		return
	}
	next, fetchResumes := e.sequencer.leave(q)
	if next != nil {
		e.offer([]*task{next})
	}
	if fetchResumes {
		e.fetcher.wake()
	}
}

// complete passes decided tasks on towards the broker.
func (e *Engine) complete(tasks []*task) {
	e.hurryFor(tasks)
	for _, t := range tasks {
		t.moveTo(phaseCompleting)
		e.admitter.vacate(t)
	}
	if e.settings.report != nil {
		for _, t := range extract(&tasks, e.owesReport) {
			e.reportFailure(t)
		}
	}
	e.storeOutcomes(tasks)
}

// storeOutcomes takes decided tasks that owe no report.
func (e *Engine) storeOutcomes(tasks []*task) {
	if !e.completer.add(tasks) {
		e.settle(tasks)
	}
}

// settle takes tasks whose decision the stages have seen.
func (e *Engine) settle(tasks []*task) {
	e.settler.add(tasks)
	e.ledger.addUndecided(-len(tasks))
}

// paceSettlements does nothing once the completer paces the outcomes, so that none waits twice.
func (e *Engine) paceSettlements(previous time.Time) {
	if !e.completer.used.Load() {
		e.pacer.AwaitPace(previous)
	}
}

// redecide takes a task back from the settler after the broker has refused its decision for good.
// It shows the new decision to the stages.
func (e *Engine) redecide(t *task, d Decision) {
	t.decision = d
	if t.staged {
		t.committed = false
		t.completed = false
	}
	e.ledger.addUndecided(1)
	e.complete([]*task{t})
}

// exemptFromGate is called by the owner of a task whose outcome cannot be stored for now.
func (e *Engine) exemptFromGate(t *task) {
	e.ledger.exemptFromGate(t)
	t.endIsolation()
}

// finish takes tasks that are settled or lost.
func (e *Engine) finish(tasks []*task) {
	moveAll(tasks, phaseGone)
	e.endCustody(tasks)
	e.losses.leave(tasks)
	e.ledger.remove(tasks)
	if e.subscription.Load().caps.Lanes {
		e.lanes.remove(tasks)
	}
	for _, t := range tasks {
		t.recordFalseCrash()
		t.endIsolation()
	}
	e.fetcher.wake()
}

// budget takes no lock, so a part may call it under its own.
func (e *Engine) budget() flow.Budget { return flow.PlanFetch(e.subscription.Load().limits, e.load()) }

// load collects the load of the parts.
func (e *Engine) load() flow.Load {
	return flow.Load{
		Slots:       e.runner.slots(),
		Cost:        time.Duration(e.runner.cost.Load()),
		BodySize:    int(e.fetcher.bodySize.Load()),
		Requeuing:   e.isRequeuing(),
		InFlight:    int(e.ledger.size.Load()),
		Overlapping: int(e.ledger.overlapping.Load()), // In this order, a task that leaves meanwhile adds no false room.
		Distance:    e.distance(),
		HeldSize:    int(e.ledger.meanSize.Load()),
		Lanes:       int(e.lanes.count.Load()),
		Queued:      int(e.runner.queue.length.Load()),
		Uncommitted: int(e.completer.uncommitted.Load()),
		Reporting:   int(e.ledger.reporting.Load()),
		Parked:      int(e.isolator.parked.Load()),
		Staged:      e.completer.used.Load(),
		Completing:  int(e.completer.backlog.Load()),
		Waits:       *e.admitter.load.Load(),
		Batches:     *e.batcher.load.Load(),
	}
}

// isHaltedOrGateClosed reports whether the admitter must let no job start for now.
func (e *Engine) isHaltedOrGateClosed() bool {
	return e.health.isHalted() || e.settings.gate.IsClosed()
}

// storesPostponedEnvelope is false for a source that keeps retries in place for the sake of an order.
// It may redeliver the original body.
func (e *Engine) storesPostponedEnvelope() bool {
	return e.settings.Binding.Ordering == OrderingNone || !e.subscription.Load().caps.InPlace
}

// mustKeepOrder reports whether later jobs could overtake one that returns to the broker.
func (e *Engine) mustKeepOrder() bool {
	return e.settings.Binding.Ordering != OrderingNone && !e.subscription.Load().isKeyed
}

// requeuesInPlace reports whether a requeued job keeps its place, and is free for any host. A broker that
// pushes its jobs sends such a job to the tail.
func (e *Engine) requeuesInPlace() bool {
	sub := e.subscription.Load()
	_, pushes := sub.source.(Prefetcher)
	return sub.caps.FullReceives && sub.limits.Tick > 0 && !pushes
}

// limitKeys calls KeyLimiter.LimitKeys.
func (e *Engine) limitKeys(remaining map[string]int) {
	limiter, ok := e.subscription.Load().source.(KeyLimiter)
	if ok {
		limiter.LimitKeys(remaining)
	}
}

// onLoadChange lets fetching follow the jobs that wait for admission or for a commit.
func (e *Engine) onLoadChange() {
	if e.admitter.load.Load().HasJobs() {
		e.pacer.Hurry()
	}
	e.prefetch.onBudgetChange()
	if e.budget().Room > 0 {
		e.fetcher.wake()
	}
}

// onWindowChange lets fetching and admission use a window that has changed between two fetches.
func (e *Engine) onWindowChange() {
	e.lanes.resize()
	e.onLoadChange()
	e.admitter.wake()
}
