package workflow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// rerunCheck refuses the jobs of one operation whose steps would not run. It waits only once for a store that is down.
type rerunCheck struct {
	workflows *Workflows
	outage    error
}

func (r *rerunCheck) check(ctx context.Context, c *host.Change) error {
	if c.Place == host.InQueue { // A job that is edited in its place stays the job of its step.
		return nil
	}
	for _, job := range stepsOf(c) {
		job.Err = r.outage
		if job.Err == nil {
			job.Err = r.checkJob(ctx, c.Place, job)
		}
		if errors.Is(job.Err, core.ErrUnavailable) {
			r.outage = job.Err
		}
	}
	return nil
}

func (r *rerunCheck) checkJob(ctx context.Context, place host.Place, job *host.ChangedJob) error {
	if place == host.InRecords {
		replacement := *job.New
		raiseRevision(&replacement)
		return r.workflows.checkRerun(ctx, &replacement)
	}
	revived, err := deadops.Revive(job.Old, time.Now())
	if err != nil {
		return err
	}
	return r.workflows.checkRerun(ctx, revived)
}

// checkRerun is called before an operator publishes a job again, with the envelope that it will have. If
// that is a step which its workflow would not run, the error says why and matches tracking.ErrWrongState.
func (w *Workflows) checkRerun(ctx context.Context, job *core.Job) error {
	if !isStep(job) {
		return nil
	}
	_, err := w.open()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded) {
		return nil // Only the workers can reach the workflow.
	}
	if err != nil {
		return err
	}
	r := &Run{workflows: w, JobRef: jobRefOf(job), job: job}
	id, name := r.Names()
	why, err := r.obstacle(ctx)
	switch {
	case errors.Is(err, tracking.ErrNotFound):
		why = "the workflow is no longer stored"
	case err != nil:
		return fmt.Errorf("read workflow %s: %w", model.Quote(id), err)
	case why == "":
		return nil
	}
	return host.Errorf(tracking.ErrWrongState, "step %s of workflow %s would not run, because %s", model.Quote(name), model.Quote(id), why)
}

// obstacle returns why the store would refuse the job at its admission, or "".
func (r *Run) obstacle(ctx context.Context) (string, error) {
	h, err := r.header(ctx)
	if err != nil {
		return "", err
	}
	step, err := r.workflows.Read.step(ctx, r.Ref, model.StepParts{Fallback: true})
	if err != nil {
		return "", err
	}
	switch step.State {
	case model.StepSucceeded:
		return "it has succeeded", nil
	case model.StepSkipped:
		return "it is skipped", nil
	case model.StepWaiting:
		return "it waits for the steps that it needs", nil
	case model.StepQueued, model.StepRunning:
		return model.Flag(r.Revision < step.Revision, "it has a later job"), nil
	}
	switch {
	case step.Handled:
		return "a fallback has taken its place", nil
	case h.IsStopped:
		return "the workflow was cancelled or has timed out: retry the workflow", nil
	case step.HasFallback && step.State == model.StepFailed:
		return "its failure is left to a fallback", nil
	case step.HasFallback:
		return "it was cancelled and has a fallback: retry the workflow", nil
	case r.Revision == step.Revision || r.job.Meta.Replayed() == 0:
		return "it has failed since: retry the workflow", nil
	}
	return "", nil
}
