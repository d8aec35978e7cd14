package workflow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

// listWhere is List for a query with conditions. It filters one page of the largest size.
func (r *Reader) listWhere(ctx context.Context, q model.Query) (model.Page, error) {
	where, limit := q.Where, cmp.Or(q.Limit, 50)
	conditions, err := jobmatch.ParseWhere(where)
	if err != nil {
		return model.Page{}, invalid("where: %s", err)
	}
	q.Where = ""
	q.Limit = maxPage
	page, err := r.List(ctx, q)
	found := []model.Status{}
	for _, status := range page.Workflows {
		if len(found) == limit {
			page.Next = strconv.FormatInt(found[limit-1].CreatedAt.UnixMicro(), 10)
			break
		}
		meets, err := r.meets(ctx, status.ID, where, conditions)
		switch {
		case meets:
			found = append(found, status)
		case errors.Is(err, track.ErrUnchecked):
			page.Unchecked++
		case err != nil && !errors.Is(err, tracking.ErrNotFound):
			return model.Page{}, err
		}
	}
	page.Workflows = found
	return page, err
}

// meets reports whether the job of a step meets the conditions, whose text is where. The tracking record
// stands in for a job that the workflow has dropped. The error is tracking.ErrUnchecked if that is gone too and the
// workflow is running, or if it has results but no job is stored in either place.
func (r *Reader) meets(ctx context.Context, id, where string, conditions []jobmatch.Condition) (meets bool, _ error) {
	h, err := r.header(ctx, id)
	if err != nil {
		return false, err
	}
	var dropped []string
	var hasCompared, hasResults, lacksOrdinaryJob, lacksRecord bool
	err = r.scan(ctx, h.Run, allIndexes(h), model.StepParts{Job: true, Result: true}, func(s model.StoredStep) bool {
		hasResults = hasResults || len(s.Result) > 0
		job, missing := core.Decode([]byte(s.Envelope))
		if missing == nil {
			hasCompared = true
			meets = jobmatch.AllHold(conditions, job.Payload, job.Meta.JSON())
		} else if !s.Signal {
			dropped = append(dropped, s.JobID)
			lacksOrdinaryJob = lacksOrdinaryJob || !model.CleansUp(s.When)
		}
		return !meets
	})
	for ids := range slices.Chunk(dropped, track.MaxSelectedIDs) {
		if meets || err != nil || r.Tracker == nil {
			break
		}
		err = r.Tracker.Queries.Select(ctx, tracking.Selection{IDs: ids, Where: where}, tracking.States(), func([]track.Ref) error {
			meets = true
			return nil
		}, func(reason error) {
			isUnknown := errors.Is(reason, tracking.ErrNotFound) || errors.Is(reason, track.ErrUnchecked)
			hasCompared = hasCompared || !isUnknown
			lacksRecord = lacksRecord || isUnknown
		})
	}
	mayGoOn := h.State == model.Running && lacksOrdinaryJob && (lacksRecord || r.Tracker == nil)
	mayKeepData := !hasCompared && hasResults && len(dropped) > 0
	if err == nil && !meets && (mayGoOn || mayKeepData) {
		return false, track.ErrUnchecked
	}
	return meets, err
}
