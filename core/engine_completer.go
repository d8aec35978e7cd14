package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const (
	// completionTimeout bounds how long the stages may delay one batch of acknowledgements.
	completionTimeout = 5 * time.Second
	// completionGrace is the same bound after the handlers were cancelled for a shutdown.
	completionGrace = 500 * time.Millisecond
)

// completer shows every decision to the stages before it is settled. Decisions that arrive during
// one batch form the next, and they keep their order. Only an engine with stages runs its goroutine.
type completer struct {
	completerLinks
	stages     *stageSet
	handlerCtx context.Context // ends when a shutdown cannot wait any longer

	woken       chan struct{} // capacity 1
	used        atomic.Bool   // a stage has applied to a decided job
	uncommitted atomic.Int64  // len(held)
	// backlog counts the pending tasks and those of the batch in progress.
	backlog atomic.Int64
	held    []*task // tasks whose Commit or Confirm has failed; owned by run

	mu      sync.Mutex
	pending []*task
}

type completerLinks struct {
	engine    completerEngine
	report    func(operation, error)
	AwaitPace func(previous time.Time)
}

// completerEngine lists the methods of Engine that the completer calls.
type completerEngine interface {
	settle([]*task)
	exemptFromGate(*task)
	onLoadChange()
}

// add takes decided tasks. Until a stage has applied to one, it reports false and leaves them to the
// caller. From then on it takes all, so that none overtakes an earlier one.
func (c *completer) add(tasks []*task) bool {
	if !c.used.Load() {
		if !slices.ContainsFunc(tasks, func(t *task) bool { return t.staged }) {
			return false
		}
		c.used.Store(true)
	}
	c.backlog.Add(int64(len(tasks)))
	c.mu.Lock()
	c.pending = append(c.pending, tasks...)
	c.mu.Unlock()
	notify.Wake(c.woken)
	return true
}

// run completes tasks until ctx ends.
func (c *completer) run(ctx context.Context) {
	var retry <-chan time.Time
	var takenAt time.Time
	for {
		select {
		case <-c.woken:
			c.AwaitPace(takenAt)
			takenAt = time.Now()
			c.completePending()
		case <-retry:
			retry = nil
			c.completeHeld()
		case <-ctx.Done():
			return
		}
		held := int64(len(c.held))
		if c.uncommitted.Swap(held) != held {
			c.engine.onLoadChange()
		}
		if retry == nil && held > 0 {
			retry = time.After(stageRetryDelay)
		}
	}
}

// flush lets the stages release the resources of the tasks that remain after run has returned.
func (c *completer) flush() {
	c.completeHeld()
	c.completePending()
}

func (c *completer) completePending() {
	c.mu.Lock()
	tasks := c.pending
	c.pending = nil
	c.mu.Unlock()
	c.completeAll(tasks)
}

// completeHeld tries the held tasks again.
func (c *completer) completeHeld() {
	tasks := c.held
	c.held = nil
	c.backlog.Add(int64(len(tasks)))
	c.completeAll(tasks)
	if len(c.held) == 0 {
		c.report(operationCommit, nil)
	}
}

func (c *completer) completeAll(tasks []*task) {
	for batch := range slices.Chunk(tasks, flow.MaxSettleBatch) {
		size := len(batch)
		batch = c.commit(batch)
		c.complete(batch)
		batch = c.confirm(batch)
		batch = c.commit(batch) // a stage can learn of a cancellation while it writes the outcome
		c.backlog.Add(-int64(size))
		c.engine.settle(batch)
	}
}

// complete calls Stage.Complete for the tasks that it has not seen yet.
func (c *completer) complete(batch []*task) {
	applyCancellations(batch)
	unseen := make([]*task, 0, len(batch))
	for _, t := range batch {
		if t.staged && !t.completed {
			t.completed = true
			unseen = append(unseen, t)
		}
	}
	ctx, cancel := wait.WithGrace(c.handlerCtx, completionGrace, completionTimeout)
	defer cancel()
	c.stages.complete(ctx, unseen)
}

// commit calls Stage.Commit for the decisions that it has not stored yet. It holds the tasks for
// which that fails, and returns the others.
func (c *completer) commit(batch []*task) []*task {
	applyCancellations(batch)
	isUnstored := func(t *task) bool { return !t.committed }
	batch = c.holdFailed(batch, isUnstored, func(stage *Stage) storeFunc { return stage.Commit })
	for _, t := range batch {
		if t.staged {
			t.committed = true
		}
	}
	return batch
}

// confirm is commit for Stage.Confirm.
func (c *completer) confirm(batch []*task) []*task {
	hasOutcome := func(t *task) bool { return t.decision.Verdict != VerdictRelease && !t.isLost() }
	return c.holdFailed(batch, hasOutcome, func(stage *Stage) storeFunc { return stage.Confirm })
}

type storeFunc = func(context.Context, []*Ticket) error

// holdFailed calls one function of each stage with the selected tasks. It holds those for which a call fails,
// and returns the rest of the batch.
func (c *completer) holdFailed(batch []*task, selects func(*task) bool, storeOf func(*Stage) storeFunc) []*task {
	failed := map[*task]error{}
	for i, stage := range c.stages.list {
		if store := storeOf(stage); store != nil {
			c.callStage(i, store, batch, selects, failed)
		}
	}
	return slices.DeleteFunc(batch, func(t *task) bool {
		err := failed[t]
		if err == nil || t.isLost() {
			return false
		}
		if c.handlerCtx.Err() != nil { // the shutdown cannot wait for another try
			t.decision = released()
			return false
		}
		c.held = append(c.held, t)
		c.engine.exemptFromGate(t)
		c.report(operationCommit, err)
		return true
	})
}

// callStage adds the stage's tasks to failed after an error.
func (c *completer) callStage(index int, store storeFunc, batch []*task, selects func(*task) bool, failed map[*task]error) {
	tasks := slicex.Filter(batch, func(t *task) bool { return t.hasStage(index) && selects(t) })
	if len(tasks) == 0 {
		return
	}
	ctx, cancel := wait.WithGrace(c.handlerCtx, completionGrace, completionTimeout)
	defer cancel()
	err := c.stages.call(index, tasks, func(_ *Stage, tickets []*Ticket) error { return store(ctx, tickets) })
	if err != nil {
		for _, t := range tasks {
			failed[t] = err
		}
	}
}

// applyCancellations discards the cancelled tasks, unless they have succeeded.
func applyCancellations(batch []*task) {
	for _, t := range batch {
		if t.isCancelled() && t.decision.Outcome != OutcomeSuccess {
			t.committed = t.committed && t.decision.Reason == jobrun.ReasonCancelled
			t.decision = t.cancellation()
			t.quiet = false
		}
	}
}
