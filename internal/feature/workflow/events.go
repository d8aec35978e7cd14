package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

const maxErrorBytes = 1024

// record stores events and has the steps that they release published. It is safe to repeat.
func (d *driver) record(ctx context.Context, process string, events []model.Event) error {
	return d.recordWith(ctx, process, events, d.driveLater)
}

// recordWith is record that leaves the effects to handle.
func (d *driver) recordWith(ctx context.Context, process string, events []model.Event, handle func(model.Effects)) error {
	for len(events) > 0 {
		st, err := d.open()
		if err != nil {
			return err
		}
		n := model.NextCall(events, func(e model.Event) int { return len(e.Value) + skipBytes*len(e.Skipped) })
		effects, err := st.Record(ctx, process, events[:n], "")
		if err != nil {
			return err
		}
		handle(effects)
		events = events[n:]
	}
	return nil
}

// recordIfUp is for events that the next delivery of the job, or reconciliation, makes up for.
func (d *driver) recordIfUp(ctx context.Context, process string, events []model.Event) {
	st, err := d.open()
	if err == nil && st.Up(ctx) {
		_ = d.record(ctx, process, events) // the store logs it
	}
}

// failure returns an event that ends a step outside a worker.
func failure(job model.JobRef, kind model.EventKind, reason, cause string) model.Event {
	return model.Event{JobRef: job, Kind: kind, Ended: &model.Attempt{Ended: time.Now(), Reason: reason, Err: cause}}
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
	step, err := w.Read.step(ctx, r, model.StepParts{})
	switch {
	case errors.Is(err, tracking.ErrNotFound):
		return host.Errorf(tracking.ErrNotFound, "no workflow has a step with the job id %s", model.Quote(jobID))
	case err != nil:
		return err
	case step.State != model.StepRunning && step.State != model.StepQueued:
		return host.Errorf(tracking.ErrWrongState, "the state of job %s's step is %s", model.Quote(jobID), step.State)
	case len(value) == 0:
		return nil
	}
	return w.driver.record(ctx, "", []model.Event{{JobRef: model.JobRef{Ref: r}, Kind: model.EventResult, Value: string(value)}})
}
