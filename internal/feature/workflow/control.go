package workflow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// Cancel stops a workflow. Unless force is set, it waits for running steps and runs cleanup steps.
func (w *Workflows) Cancel(ctx context.Context, id string, force bool) error {
	h, err := w.Read.header(ctx, id)
	if err != nil {
		return err
	}
	c := model.Command{Action: model.ActionCancel}
	if force {
		c.Action = model.ActionForce
	}
	_, err = w.control(ctx, h, c, nil)
	return err
}

// RetryOptions change what a retry does.
type RetryOptions struct {
	// RepeatCleanup lets the always and failed steps that have run after a failure run again.
	RepeatCleanup bool `json:"repeat_cleanup,omitempty" doc:"Let the always and failed steps that have run after a failure run again."`
	// Process is the new name of OldProcess. Its unfinished steps are published there.
	Process string `json:"process,omitempty" doc:"Publish the unfinished steps of old_process to this process."`
	// OldProcess defaults to the process that the workflow is stalled on.
	OldProcess string `json:"old_process,omitempty" doc:"By default, the process that the workflow is stalled on."`
	// KeepCheckpoint lets the steps continue from the checkpoints in their records or dead letters.
	KeepCheckpoint bool `json:"keep_checkpoint,omitempty" doc:"Let the steps continue from the checkpoints in their records or dead letters."`
}

// Retry publishes the failed, cancelled and stalled steps of a workflow again, and removes their dead letters.
func (w *Workflows) Retry(ctx context.Context, id string) error {
	return w.RetryWith(ctx, id, RetryOptions{})
}

// RetryWith is Retry with options.
func (w *Workflows) RetryWith(ctx context.Context, id string, opts RetryOptions) error {
	h, err := w.Read.header(ctx, id)
	if err != nil {
		return err
	}
	c := model.Command{Action: model.ActionRetry, To: opts.Process}
	if opts.RepeatCleanup {
		c.Action = model.ActionRepeat
	}
	c.From, err = w.oldProcess(ctx, h, opts)
	switch {
	case err != nil:
		return err
	case c.To != "" && c.From == "":
		return invalid("workflow %s is not stalled, so name the old process as well (--old-process, or old_process)", model.Quote(id))
	case c.To != "":
		err = w.checkReassignment(c.From, c.To)
	case opts.OldProcess != "":
		return invalid("name the new process for the steps of %s (--process, or process)", model.Quote(opts.OldProcess))
	case c.From != "":
		c.To = c.From
		if _, unknown := w.Process(c.From); unknown != nil {
			return host.Errorf(tracking.ErrWrongState,
				"workflow %s needs process %s, which the config lacks and no live host runs: retry it with the new name (--process, or process)", model.Quote(id), c.From)
		}
	}
	if err != nil {
		return err
	}
	return w.retry(ctx, h, c, opts.KeepCheckpoint)
}

func (w *Workflows) retry(ctx context.Context, h *model.Header, c model.Command, keepsCheckpoints bool) error {
	failed, err := w.Read.failedSteps(ctx, h)
	var kept checkpoints
	if err == nil && keepsCheckpoints {
		kept, err = w.Read.readCheckpoints(ctx, failed)
	}
	if err == nil {
		_, err = w.control(ctx, h, c, kept)
	}
	if err == nil {
		w.removeDeadLetters(ctx, h, failed)
	}
	return err
}

// oldProcess returns the process that a retry names, or else one on which it would stall, or "".
func (w *Workflows) oldProcess(ctx context.Context, h *model.Header, opts RetryOptions) (string, error) {
	if opts.OldProcess != "" {
		page, err := w.Read.Steps(ctx, h.ID, model.StepQuery{Process: opts.OldProcess, Limit: 1})
		if err == nil && len(page.Steps) == 0 {
			err = invalid("workflow %s has no step of process %s", model.Quote(h.ID), model.Quote(opts.OldProcess))
		}
		return opts.OldProcess, err
	}
	if h.StalledProcess != "" || h.FailedStep == "" {
		return h.StalledProcess, nil
	}
	page, err := w.Read.Steps(ctx, h.ID, model.StepQuery{Name: h.FailedStep})
	if err != nil {
		return "", err
	}
	if process := page.Steps[0].Process; w.isGone(ctx, process) {
		return process, nil
	}
	return "", nil
}

// isGone reports whether hosts are running, and neither they nor the config have a process.
func (w *Workflows) isGone(ctx context.Context, process string) bool {
	if _, unknown := w.Process(process); unknown == nil {
		return false
	}
	workers, seesAll := w.Fleet.ReadWorkers(ctx)
	return seesAll && len(workers) > 0 && !slices.ContainsFunc(workers, func(worker fleet.Worker) bool { return worker.Process == process })
}

func (w *Workflows) checkReassignment(from, to string) error {
	if _, err := w.Process(to); err != nil {
		return err
	}
	return cmp.Or(checkName("the old process", from), checkName("the new process", to))
}

// Reassign gives the unfinished steps of one process to another, in all running workflows. It
// returns the number of workflows that had such a step. The config need not have the first process.
func (w *Workflows) Reassign(ctx context.Context, from, to string) (changed int, err error) {
	if err := w.checkReassignment(from, to); err != nil {
		return 0, err
	}
	st, err := w.open()
	if err != nil {
		return 0, err
	}
	for q := (model.Listing{State: model.Running, Limit: maxPage}); ; {
		headers, _, err := st.Headers(ctx, q)
		if len(headers) == 0 {
			return changed, err
		}
		for _, h := range headers {
			steps, err := w.control(ctx, h, model.Command{Action: model.ActionReassign, From: from, To: to}, nil)
			hasEnded := errors.Is(err, tracking.ErrWrongState) || errors.Is(err, tracking.ErrNotFound)
			if err != nil && !hasEnded {
				return changed, err
			}
			changed += min(steps, 1)
			q.Before = h.CreatedAt
		}
	}
}

// control returns the number of steps that it has reassigned.
func (w *Workflows) control(ctx context.Context, h *model.Header, c model.Command, kept checkpoints) (reassigned int, err error) {
	st, err := w.open()
	if err != nil {
		return 0, err
	}
	e, err := st.Control(ctx, h.Run, c)
	why := e.Refused()
	switch {
	case err != nil:
		return 0, err
	case why == model.RefusedMissing:
		return 0, notFound(h.ID)
	case why == model.RefusedStepsRunning:
		return 0, host.Errorf(tracking.ErrWrongState, "workflow %s has running steps: wait for them before you repeat its cleanup", model.Quote(h.ID))
	case model.State(why) == model.Running:
		return 0, host.Errorf(tracking.ErrWrongState, "workflow %s is running and has no failed step", model.Quote(h.ID))
	case why != "":
		return 0, host.Errorf(tracking.ErrWrongState, "workflow %s has already %s", model.Quote(h.ID), why)
	}
	w.driver.driveWith(ctx, e, func(next *model.Effects) {
		reassigned += next.Reassigned
		kept.addTo(next)
	})
	return reassigned, nil
}

// Remove deletes a workflow that has ended, with its results.
func (w *Workflows) Remove(ctx context.Context, id string) error {
	h, err := w.Read.header(ctx, id)
	if err != nil {
		return err
	}
	return w.driver.remove(ctx, h)
}

// EachEnded visits the ids of the workflows in a final state that ended at least minAge ago, a page at a time.
func (r *Reader) EachEnded(ctx context.Context, state model.State, minAge time.Duration, visit func(ids []string) error) error {
	if state == model.Running || !slices.Contains(model.States(), state) {
		return invalid("state must be succeeded, failed or cancelled, not %s", model.Quote(string(state)))
	}
	st, err := r.open()
	if err != nil {
		return err
	}
	for q := (model.Listing{State: state, Limit: maxPage}); ; {
		headers, _, err := st.Headers(ctx, q)
		if len(headers) == 0 {
			return err
		}
		var ids []string
		for _, h := range headers {
			q.Before = h.CreatedAt
			if h.State == state && h.Now.Sub(h.FinishedAt) >= minAge {
				ids = append(ids, h.ID)
			}
		}
		err = visit(ids)
		if err != nil {
			return err
		}
	}
}

func (d *driver) remove(ctx context.Context, h *model.Header) error {
	st, err := d.open()
	for runs := []string{h.Run}; err == nil && len(runs) > 0; {
		var e model.Effects
		e, err = st.Remove(ctx, runs)
		if e.Refused() != "" {
			return stillRunning(h.ID)
		}
		runs = e.Deleting
	}
	return err
}
