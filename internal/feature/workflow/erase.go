package workflow

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// eraseRound is how many steps share one pass over their queues and dead letters.
const eraseRound = 25_000

func (w *Workflows) eraseByFilter(ctx context.Context, e *host.Erasure) error {
	if w.StateConfig().State == nil {
		return nil
	}
	return w.EraseMatching(ctx, e, "")
}

// EraseMatching erases the workflows that meet the filter, in one state or in any. It cancels running ones without their
// cleanup steps. If the others are erased but some cannot be compared, the error is tracking.ErrUnchecked.
func (w *Workflows) EraseMatching(ctx context.Context, e *host.Erasure, state model.State) error {
	var ids []string
	unchecked := 0
	for q := (model.Query{State: state, Where: e.Where, Limit: maxPage}); ; {
		page, err := w.Read.List(ctx, q)
		if err != nil {
			return err
		}
		for _, status := range page.Workflows {
			ids = append(ids, status.ID)
		}
		unchecked += page.Unchecked
		if page.Next == "" {
			break
		}
		q.Cursor = page.Next
	}
	err := w.cancelAndErase(ctx, e, ids)
	if err != nil || unchecked == 0 {
		return err
	}
	return host.Errorf(track.ErrUnchecked, "%d of the workflows cannot be compared with the filter, because the jobs of their finished steps are not stored", unchecked)
}

func (w *Workflows) cancelAndErase(ctx context.Context, e *host.Erasure, ids []string) error {
	if !e.DryRun {
		for _, id := range ids {
			err := w.Cancel(ctx, id, true)
			if err != nil && !isRefusal(err) {
				return err
			}
		}
	}
	refusals, err := w.Erase(ctx, e, ids)
	hasExpired := func(refusal error) bool { return errors.Is(refusal, tracking.ErrNotFound) }
	return errors.Join(append(slices.DeleteFunc(refusals, hasExpired), err)...)
}

// EraseOne is Erase for one workflow.
func (w *Workflows) EraseOne(ctx context.Context, e *host.Erasure, id string) error {
	refusals, err := w.Erase(ctx, e, []string{id})
	return cmp.Or(err, cmp.Or(refusals...))
}

// Erase deletes workflows that have ended. Each goes after its jobs, so that an interrupted call can be repeated.
// refusals has an error for each workflow that is unknown or running.
func (w *Workflows) Erase(ctx context.Context, e *host.Erasure, ids []string) (refusals []error, _ error) {
	for len(ids) > 0 {
		jobs := host.OwnedJobs{IDs: map[string]bool{}, MayWait: map[string]bool{}}
		var round []string
		for ; len(ids) > 0 && len(jobs.IDs) < eraseRound; ids = ids[1:] {
			err := w.addJobs(ctx, ids[0], jobs, e.DryRun)
			switch {
			case err == nil:
				round = append(round, ids[0])
			case isRefusal(err):
				refusals = append(refusals, err)
			default:
				return refusals, err
			}
		}
		err := e.EraseJobs(ctx, jobs)
		if err != nil {
			return refusals, err
		}
		for _, id := range round {
			if !e.DryRun {
				err = w.Remove(ctx, id)
			}
			switch {
			case err == nil:
				e.Report.Workflows++
			case isRefusal(err):
				refusals = append(refusals, err)
			default:
				return refusals, err
			}
		}
	}
	return refusals, nil
}

// isRefusal reports false for an error that the other workflows would meet too.
func isRefusal(err error) bool {
	return errors.Is(err, tracking.ErrNotFound) || errors.Is(err, tracking.ErrWrongState)
}

// addJobs adds the jobs of a workflow's steps.
func (w *Workflows) addJobs(ctx context.Context, id string, jobs host.OwnedJobs, mayRun bool) error {
	h, err := w.Read.header(ctx, id)
	if err != nil {
		return err
	}
	if h.State == model.Running && !mayRun {
		return stillRunning(id)
	}
	return w.Read.scan(ctx, h.Run, allIndexes(h), model.StepParts{}, func(s model.StoredStep) bool {
		if !s.Signal {
			jobs.IDs[s.JobID] = true
			jobs.MayWait[s.Process] = jobs.MayWait[s.Process] || s.State != model.StepSucceeded
		}
		return true
	})
}

func stillRunning(id string) error {
	return host.Errorf(tracking.ErrWrongState, "workflow %s is running: cancel it first", model.Quote(id))
}
