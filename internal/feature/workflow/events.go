package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

const maxErrorBytes = 1024

// record stores events and has the steps that they release published. It is safe to repeat.
func (w *Workflows) record(ctx context.Context, process string, events []event) error {
	return w.recordWith(ctx, process, events, w.driveLater)
}

// recordWith is record that leaves the effects to handle.
func (w *Workflows) recordWith(ctx context.Context, process string, events []event, handle func(effects)) error {
	for len(events) > 0 {
		st, err := w.open()
		if err != nil {
			return err
		}
		n := nextCall(events, func(e event) int { return len(e.value) + skipBytes*len(e.skipped) })
		effects, err := st.record(ctx, process, events[:n], "")
		if err != nil {
			return err
		}
		handle(effects)
		events = events[n:]
	}
	return nil
}

// recordIfUp is for events that the next delivery of the job, or reconciliation, makes up for.
func (w *Workflows) recordIfUp(ctx context.Context, process string, events []event) {
	st, err := w.open()
	if err == nil && st.Up(ctx) {
		_ = w.record(ctx, process, events) // the store logs it
	}
}

// failure returns an event that ends a step outside a worker.
func failure(job jobRef, kind eventKind, reason, cause string) event {
	return event{jobRef: job, kind: kind, ended: &attempt{ended: time.Now(), reason: reason, err: cause}}
}

// recordCancelled fails the steps of cancelled jobs now. After an error their workers do so later.
func (w *Workflows) recordCancelled(ctx context.Context, jobIDs []string) {
	var events []event
	for _, id := range jobIDs {
		if r, ok := refOf(id); ok {
			events = append(events, failure(jobRef{ref: r}, eventCancelled, core.ReasonCancelled, core.ErrCancelled.Error()))
		}
	}
	_ = w.record(ctx, "", events) // the store logs it
}

// eventsOf returns an event for each of the jobs that is a step, and is now at the broker.
func eventsOf(jobs []core.Outgoing, kind eventKind, value string) (events []event) {
	for _, out := range jobs {
		if isStep(out.Job) {
			queued := &queuedJob{delay: out.Delay, attempt: out.Job.Attempt}
			events = append(events, event{jobRef: jobRefOf(out.Job), kind: kind, queued: queued, value: value})
		}
	}
	return events
}

// moved gives the steps of moved jobs their new process.
func (w *Workflows) moved(ctx context.Context, _, to string, jobs []core.Outgoing) error {
	if w.service.StateConfig().State == nil {
		return nil
	}
	return w.record(ctx, to, eventsOf(jobs, eventMoved, to))
}

// Replace prepares a job that will take the place of a waiting one, for example at another time.
func Replace(job *core.Job) {
	if isStep(job) {
		_ = job.Meta.Set(revisionMember, strconv.AppendInt(nil, storedRevision(job)+1, 10)) // a number is valid JSON
	}
}

// Replaced records that such jobs are published. Cancelling the old jobs then does not fail their steps.
func Replaced(ctx context.Context, s *host.Service, jobs []core.Outgoing) error {
	if !slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return isStep(out.Job) }) {
		return nil
	}
	w, err := Of(s)
	if err != nil {
		return err
	}
	return w.record(ctx, "", eventsOf(jobs, eventReplaced, ""))
}

// SetResult stores the result of an unfinished step whose handler runs elsewhere. It does nothing
// for another job.
func (w *Workflows) SetResult(ctx context.Context, jobID string, value json.RawMessage) error {
	r, ok := refOf(jobID)
	if !ok {
		return nil
	}
	if err := checkResult(value); err != nil {
		return err
	}
	step, err := w.step(ctx, r, stepParts{})
	switch {
	case errors.Is(err, tracking.ErrNotFound):
		return host.Errorf(tracking.ErrNotFound, "no workflow has a step with the job id %s", quote(jobID))
	case err != nil:
		return err
	case step.State != StepRunning && step.State != StepQueued:
		return host.Errorf(tracking.ErrWrongState, "the state of job %s's step is %s", quote(jobID), step.State)
	case len(value) == 0:
		return nil
	}
	return w.record(ctx, "", []event{{jobRef: jobRef{ref: r}, kind: eventResult, value: string(value)}})
}
