package simulation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestASkipHoldsThroughACheckpoint(t *testing.T) {
	route := []string{"route custom", "small ok <route", "large ok <route"}
	simulate(t, "in the runs that continue from it", "", func(_ *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, _ *workflow.Run) error {
			row, err := consumer.LoadCheckpoint[int](ctx)
			switch {
			case err != nil:
				return err
			case row == 0:
				// No save follows the second skip, so that one ends with its attempt.
				return errors.Join(consumer.SkipSteps(ctx, "large"), consumer.SaveCheckpoint(ctx, 1), consumer.SkipSteps(ctx, "small"), errInjected)
			case row == 1:
				jobrun.RequestYield(ctx)
				return consumer.SaveCheckpoint(ctx, 2)
			}
			return consumer.SaveCheckpoint(ctx, nil)
		}
		s.work()
		s.submit(route...)
		s.after(time.Minute, model.Succeeded, "route route route small")
	})
	simulate(t, "but not in a run that starts afresh", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, _ *workflow.Run) error {
			if s.fixed.Swap(true) {
				return consumer.SkipSteps(ctx, "small")
			}
			return errors.Join(consumer.SkipSteps(ctx, "large"), consumer.SaveCheckpoint(ctx, 1), core.Fail(errInjected))
		}
		s.work()
		s.submit(route...)
		s.after(soon, model.Failed, "route")
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(soon, model.Succeeded, "large route")
	})
}
