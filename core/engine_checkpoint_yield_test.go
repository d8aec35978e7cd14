package core_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func TestJobContinuesFromAYieldThatItsHandlerIgnores(t *testing.T) {
	cause := errors.New("too many bad rows")
	for name, result := range map[string]error{"success": nil, "retry": cause, "failure": core.Fail(cause), "discard": core.Discard(cause)} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				var starts []int
				s.push(envelope("job", "long"))
				s.start(map[string]core.Handler{"long": func(ctx context.Context, _ *core.Job) (err error) {
					value, _ := jobrun.LoadCheckpoint(ctx)
					first, _ := strconv.Atoi(string(value))
					starts = append(starts, first)
					for row := first; row < 10; row++ {
						if row == 2 {
							jobrun.RequestYield(ctx)
						}
						if saveNumber(ctx, row+1) != nil {
							err = result
						}
					}
					return err
				}})
				s.pass(time.Minute)
				if !slices.Equal(starts, []int{0, 3}) {
					s.Errorf("the runs started at %v, want 0 and 3", starts)
				}
				s.wantOutcomes("job", core.OutcomeReleased, core.OutcomeSuccess)
				s.wantFirstAttempts()
				s.want("warnings", s.logs("checkpoint.yield_ignored"), 1)
			})
		})
	}
}

func TestNoJobOfABulkCallSucceedsAfterAnIgnoredYield(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		rig := &bulkRig{BulkOptions: core.BulkOptions{Size: 3}}
		rig.handle = func(_ context.Context, jobs rows) error {
			if len(rig.sizes()) == 1 {
				jobrun.RequestYield(jobs[0].Context())
				_ = saveNumber(jobs[0].Context(), 1)
			}
			return nil
		}
		s.pushJobs(3, "row", "row")
		rig.start(s)
		s.pass(time.Minute)
		s.want("jobs of the first call", len(rig.calls[0]), 3)
		for _, id := range rig.calls[0] {
			s.wantOutcomes(id, core.OutcomeReleased, core.OutcomeSuccess)
		}
	})
}

func TestFailureWithALastCheckpointIsNoYield(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			jobrun.RequestYield(ctx)
			return errors.Join(jobrun.SaveCheckpointWithoutYield(ctx, []byte("1")), core.Fail(errors.New("bad row")))
		}})
		s.pass(time.Minute)
		s.wantOutcomes("job", core.OutcomeDead)
	})
}
