package workflow

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

// letterSearchTime bounds the wait of a retry for a broker that can only read its dead letters from the start.
const letterSearchTime = 5 * time.Second

// failedSteps has the steps that a retry may run again, by their job ids.
type failedSteps map[string]model.StoredStep

func (r *Reader) failedSteps(ctx context.Context, h *model.Header) (failedSteps, error) {
	failed := failedSteps{}
	err := r.scan(ctx, h.Run, allIndexes(h), model.StepParts{}, func(s model.StoredStep) bool {
		if !s.Signal && (s.State == model.StepFailed || s.State == model.StepCancelled) {
			failed[s.JobID] = s
		}
		return true
	})
	return failed, err
}

// Match selects the dead letters of these failures, and not those of a later job of a step.
func (all failedSteps) Match(e *deadletter.Entry) bool {
	step, hasFailed := all[e.ID]
	return hasFailed && e.Record.Job != nil && jobRefOf(e.Record.Job).Revision <= step.Revision
}

// removeDeadLetters follows a retry. The steps that it runs again are no failures any more, and their dead letters
// could not be replayed. The retry stands without that, so an error is only logged.
func (w *Workflows) removeDeadLetters(ctx context.Context, h *model.Header, before failedSteps) {
	if len(before) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, letterSearchTime)
	defer cancel()
	after, err := w.Read.failedSteps(ctx, h)
	byProcess := map[string]failedSteps{}
	for id, step := range before {
		isRetried := err == nil && after[id].Revision != step.Revision
		if !isRetried || step.State != model.StepFailed {
			continue
		}
		if byProcess[step.Process] == nil {
			byProcess[step.Process] = failedSteps{}
		}
		byProcess[step.Process][id] = step
	}
	for process, steps := range byProcess {
		for _, letters := range w.Queues.AllDeadStores(ctx, process) {
			_, purgeErr := deadops.Purge(ctx, letters, steps.filter(), deadops.PurgeOptions{})
			err = errors.Join(err, purgeErr)
		}
	}
	if err != nil {
		w.Logger().Warn("workflow.dead_letters_kept", "workflowId", h.ID, "error", host.Masked(err))
	}
}

// filter names the id of a single step, which some stores find without reading the other dead letters.
func (all failedSteps) filter() deadletter.Filter {
	f := deadletter.Filter{Where: all, Limit: len(all)}
	if len(all) == 1 {
		for id := range all {
			f.ID = id
		}
	}
	return f
}
