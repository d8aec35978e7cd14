package core

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// This file follows a checkpoint through the engine: the fetcher restores it, the worker ends its
// changes, and the settler stores it with the decision.

const (
	// longestRun makes a job pass through its broker before what features hold for it expires. A unique key
	// lasts for a day from there.
	longestRun = 12 * time.Hour
	// longestIsolation ends the run of a suspected poison job that makes progress, which clears its
	// crash count. A job that crashes sooner has its crash counted.
	longestIsolation = time.Minute
	// committedRetry is the time between two questions for the checkpoint of a handler's transaction.
	committedRetry = 250 * time.Millisecond
)

func (s *settings) sharesCheckpoints() bool { return s.checkpoints != nil && s.checkpoints.IsShared() }

// restoreCheckpoints gives the jobs that have run before their checkpoints from the store. The fetcher calls
// it before any stage sees them, so a job that is postponed or isolated takes its checkpoint along.
func (s *settings) restoreCheckpoints(ctx context.Context, tasks []*task) {
	if s.checkpoints == nil {
		return
	}
	var returned []*task
	var jobs []*Job
	for _, t := range tasks {
		if t.job == nil || t.malformed != nil {
			continue
		}
		if t.isRedelivered() || t.delivery.Returned || t.job.Checkpoint().Saves > 0 {
			returned = append(returned, t)
			jobs = append(jobs, t.job)
		}
	}
	if len(jobs) == 0 {
		return
	}
	for i, stored := range s.checkpoints.Read(ctx, jobs, true) {
		t := returned[i]
		if stored.Saves > 0 && t.useCheckpointer().restore(stored) {
			*t.job = *t.job.WithCheckpoint(stored.Checkpoint)
		}
		if stored.Returns > 0 {
			t.limitRecoveries(stored.Returns - 1)
		}
	}
}

// beginCheckpoints is called by the worker before the handler of a job that may have a checkpoint.
func (t *task) beginCheckpoints() {
	t.handlerJob = *t.job.WithCheckpoint(Checkpoint{})
	t.useCheckpointer().takeOver()
}

// jobAtBroker returns the running job with the crash counts that its stored body must keep.
func (t *task) jobAtBroker() *Job {
	if t.restoreBody != nil {
		return t.countedJob()
	}
	return t.withRecoveries(t.recoveries)
}

// afterSave restarts the time limit, and returns the reason why the handler should return, or nil.
func (t *task) afterSave() error {
	r := t.ctx.run
	cause := t.ctx.cause()
	switch {
	case cause == nil:
		r.extend(r.timeLimit())
	case !errors.Is(cause, ErrStopping):
		return cause
	}
	if cause == nil && !t.shouldYield() {
		return nil
	}
	t.mustYield.Store(true)
	if r.bulk != nil {
		r.bulk.mustYield.Store(true)
	}
	return ErrYield
}

func (t *task) shouldYield() bool {
	r := t.ctx.run
	limiter, isLimited := t.delivery.Native.(HoldLimiter)
	switch {
	case t.isAskedToYield(), r.worker.runner.isEnding(), r.worker.runner.isPaused(), isLimited && limiter.MustYield():
		return true
	case t.isIsolated() && time.Since(r.started) >= longestIsolation:
		return true
	}
	// The gate opens before hasGate is cleared, so hasGate is read first.
	holdsUpSuspect := !t.hasGate.Load() && t.settings.gate.IsClosed()
	return holdsUpSuspect || time.Since(r.started) >= longestRun
}

// isAskedToYield is true for all jobs of a bulk call or for none, because the handler may return one
// result for them.
func (t *task) isAskedToYield() bool {
	call := t.ctx.run.bulk
	return t.mustYield.Load() || (call != nil && call.mustYield.Load())
}

// endCheckpoints ends the saves of a run that has not succeeded, and returns the job's decision in place
// of d. result is the handler's, or nil if it was abandoned. It may wait for the broker and for the store.
func (t *task) endCheckpoints(d Decision, result error) Decision {
	c := t.checkpointer.Load()
	if c != nil {
		c.seal()
	}
	// Any other decision would overwrite a checkpoint that may have been committed.
	if c != nil && !c.awaitCommitted() {
		return released()
	}
	if d.Verdict == VerdictDone {
		return d
	}
	state := t.checkpointState()
	if isYield(result) && (state.progressed || t.isAskedToYield()) {
		d = released()
	}
	if state.progressed && d.Verdict == VerdictRelease && t.keepsPosition() {
		c.markYield()
	}
	if state.changed && d.Verdict != VerdictDead && t.keepsPosition() {
		// The store logs a failure, and repeats the write.
		_ = c.flush(context.Background())
	}
	return d
}

func isYield(result error) bool {
	if !errors.Is(result, ErrYield) {
		return false
	}
	status := ResultOf(result).Status
	return status == StatusDefer || status == StatusRetry
}

func (c *checkpointer) seal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sealed = true
}

// awaitCommitted finds out what the handler's transactions have saved. It reports false if the job is lost
// or a shutdown cannot wait before the broker tells.
func (c *checkpointer) awaitCommitted() bool {
	t := c.task
	c.rewriting.Lock()
	defer c.rewriting.Unlock()
	for t.checkpointState().inDoubt {
		ctx, cancel := context.WithTimeout(context.Background(), finishedTimeout)
		err := c.readCommitted(ctx, true)
		cancel()
		if err != nil && (t.isLost() || !wait.Sleep(t.ctx.run.worker.runner.handlerCtx, committedRetry)) {
			return false
		}
	}
	return true
}

// hasFixedBody reports whether the broker keeps the delivered body through every retry.
func (t *task) hasFixedBody() bool {
	republisher, ok := t.delivery.Native.(Republisher)
	return ok && !republisher.CanRepublish()
}

// keepsPosition reports whether a requeue leaves the checkpoint to the store, because a new body would
// let later jobs overtake this one. A Charged copy has lost its position already.
func (t *task) keepsPosition() bool {
	_, republishes := t.delivery.Native.(Republisher)
	return t.hasFixedBody() || (republishes && t.ordered && !t.delivery.Charged && t.settings.sharesCheckpoints())
}

// checkpointForDriver implements Settlement.Checkpoint.
func (t *task) checkpointForDriver() *Checkpoint {
	state := t.checkpointState()
	if !state.changed || !t.hasFixedBody() || t.settings.sharesCheckpoints() {
		return nil
	}
	return new(state.latest)
}

// withKeptCheckpoint returns the job with the driver's checkpoint, if that is later than the one in its body.
func (d *Delivery) withKeptCheckpoint(job *Job) *Job {
	keeper, keeps := d.Native.(CheckpointKeeper)
	if !keeps {
		return job
	}
	kept := keeper.KeptCheckpoint()
	if kept == nil || kept.Saves <= job.Checkpoint().Saves {
		return job
	}
	return job.WithCheckpoint(*kept)
}

// withCheckpoint returns a version of the task's job with the latest checkpoint. changed is false if the
// delivered body has that already.
func (t *task) withCheckpoint(job *Job) (_ *Job, changed bool) {
	state := t.checkpointState()
	if !state.changed {
		return job, false
	}
	return job.WithCheckpoint(state.latest), true
}

// isYielding reports whether the task is requeued with a new checkpoint.
func (t *task) isYielding() bool {
	return t.decision.Verdict == VerdictRelease && t.checkpointState().progressed
}

// progressBody returns the envelope with which a requeued job continues. It has no crash count, because
// the run has shown that the job gets further without a crash.
func (t *task) progressBody() []byte {
	next, _ := t.withCheckpoint(t.job.dueAfter(0))
	cleared := *next
	cleared.Meta.Delete("crashes")
	return cleared.Append(nil)
}

// closeCheckpoints is called when a delivery leaves the engine. settled means that the broker has confirmed
// its decision.
func (t *task) closeCheckpoints(settled bool) {
	isUnused := t.checkpointer.Load() == nil && (t.job == nil || !t.job.mayHaveCheckpoint())
	if isUnused || t.settings.checkpoints == nil {
		return
	}
	end := t.checkpointEnd(settled)
	c := t.useCheckpointer()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry == nil && end == jobrun.CheckpointObsolete {
		c.entry = c.store().Open(c.describeLocked(time.Now()))
	}
	if c.entry != nil {
		c.entry.Close(end)
	}
}

func (t *task) checkpointEnd(settled bool) jobrun.CheckpointEnd {
	switch {
	case settled && (t.decision.Verdict == VerdictDone || t.decision.Verdict == VerdictDead):
		return jobrun.CheckpointObsolete
	case !settled || t.keepsPosition() || t.checkpointState().inDoubt:
		return jobrun.CheckpointNeeded
	}
	return jobrun.CheckpointInEnvelope
}
