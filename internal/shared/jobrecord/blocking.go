package jobrecord

import (
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// A job that blocks its ordering key must not be replaced, because the replacement would follow the jobs that wait
// for it. Its record says so in its reason. An operator changes that reason, and the worker then makes the job due.
const (
	// ReasonBlocking is the Reason of a job whose retry or deferral the later jobs of its key wait for.
	ReasonBlocking = "blocks its key"
	// ReasonHeld is the Reason of a job that would be a dead letter without retry_order: hold.
	ReasonHeld = "blocks its key until it is retried or cancelled"

	ReasonResumed = "retried from its place in its key"
)

// blockKey records the outcome of a run after which the job blocks its key.
func (e *Edit) blockKey(u *Update) {
	e.RunAt = u.RunAt
	e.Conclude(u.Attempt.Outcome, u.blockingReason(), u.Attempt.Error, u.Attempt.FinishedAt)
}

// blockingReason is "" unless the job blocks its key after the update.
func (u *Update) blockingReason() string {
	switch {
	case !u.BlocksKey:
		return ""
	case u.Reason == jobrun.ReasonHeld:
		return ReasonHeld
	}
	return ReasonBlocking
}

// followBlocker takes an update of an earlier publish of the id. While the latest one waits untouched, probably
// behind it, the record has the reason of the earlier one, so that an operator can still retry that.
func (e *Edit) followBlocker(u *Update) {
	if e.State == StateInactive && e.Step == 0 {
		e.Reason = u.blockingReason()
	}
}

// LeaveKey is for a job that is moved. It blocks no key in its new queue, and is due there.
func (e *Edit) LeaveKey() {
	if !BlocksKey(e.Reason) {
		return
	}
	e.Reason = ""
	e.RunAt = time.Now()
	e.Promote(e.RunAt)
}

// BlocksKey reports whether a reason is that of a job for whose next run the later jobs of its key wait.
func BlocksKey(reason string) bool {
	return reason == ReasonBlocking || reason == ReasonHeld || reason == ReasonResumed
}
