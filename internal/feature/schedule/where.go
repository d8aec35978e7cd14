package schedule

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// listWhere filters the pages of list, and returns the first that has a match.
func listWhere(ctx context.Context, f *Feature, q schedule.Query) (schedule.Page, error) {
	if q.Where == "" {
		return list(ctx, f, q)
	}
	conditions, err := jobmatch.ParseWhere(q.Where)
	if err != nil {
		return schedule.Page{}, host.Errorf(host.ErrInvalid, "where: %w", err)
	}
	for {
		page, err := list(ctx, f, q)
		page.Schedules = slices.DeleteFunc(page.Schedules, func(status schedule.Status) bool {
			meta, _ := json.Marshal(status.Meta) // Its values are valid JSON.
			return !jobmatch.AllHold(conditions, status.Payload, meta)
		})
		if err != nil || len(page.Schedules) > 0 || page.Next == "" {
			return page, err
		}
		q.Cursor = page.Next
	}
}
