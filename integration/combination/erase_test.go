package combination

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

// addErasures lets some removals find their job by its payload. Both have the same effect on a job whose id no other has.
func (s *scenario) addErasures() {
	for i, next := range s.steps {
		if next.action != actRemove || next.job == nil || i%3 == 0 {
			continue
		}
		sharesID := func(other step) bool { return other.job != nil && other.job != next.job && other.job.id == next.job.id }
		if !slices.ContainsFunc(s.steps, sharesID) {
			s.steps[i].action = actErase
		}
	}
}

// erase gives the errors of a removal.
func (c *client) erase(ctx context.Context, job *jobSpec) error {
	report, err := manage.Erase(ctx, c.service.ForManage(), fmt.Sprint("payload.Serial=", job.Serial), false)
	switch {
	case err != nil: // An erasure goes on after an error, so none is a refusal.
		return errors.New(err.Error())
	case report.Jobs == 0:
		return tracking.ErrNotFound
	}
	return nil
}
