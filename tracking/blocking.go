package tracking

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// A job that blocks its ordering key must not be replaced, because the replacement would follow the jobs that wait
// for it. Its record says so in its reason. An operator changes that reason, and the worker then makes the job due.
const (
	// ReasonBlocking is the Reason of a job whose retry or deferral the later jobs of its key wait for.
	ReasonBlocking = "blocks its key"
	// ReasonHeld is the Reason of a job that would be a dead letter without retry_order: hold.
	ReasonHeld = "blocks its key until it is retried or cancelled"

	reasonResumed = "retried from its place in its key"
)

// BlocksKey reports whether the later jobs of its ordering key wait for the job's next run.
func (j Job) BlocksKey() bool {
	return j.Reason == ReasonBlocking || j.Reason == ReasonHeld || j.Reason == reasonResumed
}

// Resume makes a job that blocks its key due now. Any other job is ErrWrongState.
func (t *Tracker) Resume(ctx context.Context, id string) error {
	_, err := t.change(ctx, id, unfinishedRecord, (*edit).resume)
	return err
}

// ResumeAll is Resume for a batch of selected jobs, with the results of CancelAll.
func (t *Tracker) ResumeAll(ctx context.Context, refs []Ref) ([]error, error) {
	_, errs, err := t.changeAll(ctx, refs, func(e *edit, _ Ref, now time.Time) error { return e.resume(now) })
	return errs, err
}

func (e *edit) resume(now time.Time) error {
	if !e.BlocksKey() {
		return wrongState(&e.record)
	}
	e.Reason = reasonResumed
	e.RunAt = now
	e.promote(now)
	return nil
}

// blockKey records the outcome of a run after which the job blocks its key.
func (e *edit) blockKey(u *update) {
	e.RunAt = u.runAt
	e.conclude(u.attempt.Outcome, u.blockingReason(), u.attempt.Error, u.attempt.FinishedAt)
}

// blockingReason is "" unless the job blocks its key after the update.
func (u *update) blockingReason() string {
	switch {
	case !u.blocksKey:
		return ""
	case u.reason == core.ReasonHeld:
		return ReasonHeld
	}
	return ReasonBlocking
}

// followBlocker takes an update of an earlier publish of the id. While the latest one waits untouched, probably
// behind it, the record has the reason of the earlier one, so that an operator can still retry that.
func (e *edit) followBlocker(u *update) {
	if e.State == StateInactive && e.step == 0 {
		e.Reason = u.blockingReason()
	}
}

// leaveKey is for a job that is moved. It blocks no key in its new queue, and is due there.
func (e *edit) leaveKey() {
	if !e.BlocksKey() {
		return
	}
	e.Reason = ""
	e.RunAt = time.Now()
	e.promote(e.RunAt)
}

// resumed implements core.Stage.Resumed. After an error it selects no job, and the engine asks again.
func (h *hooks) resumed(ctx context.Context, tickets []*core.Ticket) []bool {
	if !h.Healthy() { // The outcome of a resumed run may still be in the buffer, and the job would run again and again.
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ids := jobIDs(tickets)
	loaded, err := h.store.Load(ctx, ids)
	if err != nil {
		return nil
	}
	resumed := make([]bool, len(tickets))
	for i, stored := range loaded {
		n, err := decodeEntry(ids[i], stored.Entry)
		if err != nil {
			continue
		}
		records := n.visibleIn(h.process)
		resumed[i] = slices.ContainsFunc(records, func(e *edit) bool { return e.Reason == reasonResumed })
		looksReady := len(records) == 1 && records[0].State == StateInactive && records[0].Reason == ""
		if n.empty() || looksReady {
			h.recordBlocker(tickets[i])
		}
	}
	return resumed
}

// recordBlocker repairs a record that has expired, or of which the store has lost all or the latest writes. Nobody
// could retry the job otherwise.
func (h *hooks) recordBlocker(ticket *core.Ticket) {
	job, now := ticket.Job(), h.uniqueNow()
	u := &update{subject: h.deliveryOf(ticket), at: now, blocksKey: true}
	u.attempt = Attempt{Number: job.Attempt, Outcome: core.OutcomeRequeued, Error: job.Meta.String("lastError"), FinishedAt: now}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.openLocked(u) {
		h.buffer.queue(u)
	}
}
