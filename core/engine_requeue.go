package core

import (
	"slices"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// Unstarted jobs return to the broker in one way: withdraw takes them from their owners, and
// requeue decides them. A pause, a shutdown, a closed gate, a revoked lane and a stall differ only
// in the jobs that they select.

// withdrawer is a part that owns unstarted tasks and can give them up.
type withdrawer interface {
	// withdraw gives up the tasks that match. If a task is in use, the owner requeues it later
	// instead. match is called under the owner's lock.
	withdraw(match func(*task) bool) []*task
}

// withdraw takes the unstarted tasks that match from all owners. It leaves a job for which the gate
// is closed, since that is about to start.
//
// It misses a task that a route is passing from one owner to the next. That is safe in each case:
//   - If an earlier job of its key was requeued, the sequencer makes the task follow it.
//   - If the task has to wait, a later call finds it. The admitter and the fetcher call withdraw
//     whenever they wake while the engine is halted.
//   - Otherwise the task starts, and ends like any running job.
func (e *Engine) withdraw(match func(*task) bool) (tasks []*task) {
	selected := func(t *task) bool { return !t.isIsolated() && match(t) }
	for _, part := range []withdrawer{e.fetcher, e.sequencer, e.admitter, e.isolator, e.batcher, e.runner.queue} {
		tasks = append(tasks, part.withdraw(selected)...)
	}
	return tasks
}

func everyTask(*task) bool { return true }

// isPrefetched selects the tasks that wait only because no slot is free.
func isPrefetched(t *task) bool {
	p := t.phase()
	return p == phasePending || p == phaseQueued || (p == phaseBatched && !t.batch.hasSlot)
}

// requeue returns tasks to the broker unchanged, without using an attempt. They are settled in one
// batch, so that the driver can keep their order.
func (e *Engine) requeue(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	all := slices.Clone(tasks)
	var unblocked []*sequence
	for _, t := range tasks {
		all = append(all, e.withdrawBehind(t)...)
		unblocked = append(unblocked, t.blockedSequence())
	}
	slices.SortFunc(all, byArrival)
	for _, t := range all {
		before := t.decision
		t.decision = released()
		if before.Spared {
			t.decision.Spared = true
			t.decision.Error = before.Error
		}
		if e.mustKeepOrder() {
			e.ledger.markRequeuing(t)
		}
	}
	e.complete(all)
	for _, q := range unblocked {
		e.advanceSequence(q)
	}
}

// withdrawBehind takes the later jobs of a task's key, which must follow it to the broker. A lost job is
// another consumer's now, and the jobs behind it may be newer deliveries. A keyed queue holds back
// all jobs that the engine does not have already.
func (e *Engine) withdrawBehind(t *task) []*task {
	if t.sequence == nil || t.isLost() || (t.keyed && e.sequencer.isAlone(t)) {
		return nil
	}
	return e.sequencer.withdrawBehind(t)
}

func (e *Engine) requeueUnstarted() { e.requeue(e.withdraw(everyTask)) }

// requeuePrefetched requeues the jobs that wait only for a slot, after a stall.
func (e *Engine) requeuePrefetched() { e.requeueSurplus(e.withdraw(isPrefetched)) }

// requeueSurplus is requeue for jobs that the engine should not have fetched. It reports their
// number instead of each job.
func (e *Engine) requeueSurplus(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	e.events.emit(&Event{Kind: eventkind.PrefetchRequeued, N: len(tasks)})
	for _, t := range tasks {
		t.quiet = true
	}
	e.requeue(tasks)
}

// revoke requeues the unstarted jobs of lanes, and asks the others to yield. The returned channel is
// closed when those are settled.
func (e *Engine) revoke(lanes []Lane) <-chan struct{} {
	e.requeue(e.withdraw(func(t *task) bool { return slices.Contains(lanes, t.delivery.Lane) }))
	e.ledger.requestYield(lanes)
	return e.lanes.whenEmpty(lanes)
}
