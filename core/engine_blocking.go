package core

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Under a strict order, a job that waits for a retry or a deferral blocks its key: the broker keeps it first,
// and the later jobs wait. With EngineConfig.HoldFailed, a job that would become a dead letter is held instead.
// For the broker that is a retry which is never due, so every driver with a strict order supports it.

// retriesInPlace reports whether the later jobs of the task's key would wait for its retry. It does not ask the
// sequencer, because a job without a handler is decided before it gets there.
func (t *task) retriesInPlace() bool {
	if !t.keyed {
		return t.hasFixedBody()
	}
	b := &t.settings.Binding
	return b.RetryOrder == RetryStrict && b.KeyOfJob(t.job) != ""
}

// blocksKey implements Settlement.BlocksKey.
func (t *task) blocksKey() bool {
	d := &t.decision
	if d.Next == nil || d.Wait != nil {
		return false
	}
	// In a keyed queue, a job takes its place only when it is due.
	isNotDue := t.keyed && t.isEarly
	return !isNotDue && t.retriesInPlace()
}

// holdIfDead implements EngineConfig.HoldFailed. No feature knows a malformed message, so nobody could free its key.
func (t *task) holdIfDead(d Decision) Decision {
	mayHold := t.settings.HoldFailed && d.Verdict == VerdictDead && t.malformed == nil
	if !mayHold || !t.retriesInPlace() {
		return d
	}
	// The job keeps its last attempt. Like a replayed dead letter, it loses what would end it without a run.
	next := *t.job
	next.Meta.Delete("crashes", "deadline")
	next.Meta.SetLastError(d.Error)
	return Decision{Verdict: VerdictRetry, Outcome: OutcomeRequeued, Reason: jobrun.ReasonHeld, Error: d.Error, Next: &next, Delay: jobrun.HoldDelay}
}

// JobIDOf returns the id that a message has as a job, or "" if it is none.
func (b Binding) JobIDOf(ctx context.Context, d *Delivery) string {
	parser := cmp.Or(b.parser, &Parser{Queue: b.Queue})
	job, _, _ := parser.parse(ctx, d)
	if job == nil {
		return ""
	}
	return job.ID
}
