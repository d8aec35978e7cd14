package consumertest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

func TestRunStepGivesAStepTheResultsThatItNeeds(t *testing.T) {
	t.Parallel()
	seen := 0
	register := func(w *consumer.Worker) {
		w.Use(func(next consumer.Handler) consumer.Handler {
			return func(ctx context.Context, job *consumer.Job) error {
				seen++
				return next(ctx, job)
			}
		})
		arithmetic(w)
	}
	onlySums := consumer.WithQueue("jobs", consumer.QueueConfig{Types: []string{"sum"}})
	run := consumertest.RunStep(t, register, sum, amount{}, consumertest.Needs{"a": 3, "b": 4, "none": nil}, onlySums)
	reports := consumertest.Payloads(run.Published, report)
	if run.Outcome != consumertest.Succeeded || string(run.Value) != "7" || !slices.Equal(reports, []amount{{7}}) || seen != 1 {
		t.Errorf("result %s, reports %v and %d calls of the middleware after %s", run.Value, reports, seen, run)
	}
}

func TestRunStepRunsAStepAfterAFailedOne(t *testing.T) {
	t.Parallel()
	run := consumertest.RunStep(t, arithmetic, sum, amount{}, consumertest.Needs{"a": errors.New("no stock")})
	if run.Outcome != consumertest.Dead || !strings.Contains(run.Err.Error(), "failed") {
		t.Error(run)
	}
}

func TestRunStepListsAddedStepsWithoutRunningThem(t *testing.T) {
	t.Parallel()
	run := consumertest.RunStep(t, arithmetic, split, amount{120}, nil)
	ran := slices.ContainsFunc(run.Added, func(step consumer.StepStatus) bool { return step.Attempt > 0 })
	if len(run.Added) != 120 || run.Added[0].Name != "square-0" || ran {
		t.Errorf("%s added %+v", run, run.Added)
	}
}

func TestRunPointsToRunStep(t *testing.T) {
	t.Parallel()
	result := consumertest.Run(t, arithmetic, sum, amount{})
	if !strings.Contains(result.String(), "RunStep") {
		t.Error(result)
	}
}

func TestBulkHandlersGetAllJobsWithoutTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls []int
		register := func(w *consumer.Worker) {
			square.HandleBulk(w, consumer.BulkOptions{Size: 500, Wait: time.Minute}, func(_ context.Context, jobs []consumer.BulkJob[amount]) error {
				calls = append(calls, len(jobs))
				errs := make(consumer.BulkErrors, len(jobs))
				for i, job := range jobs {
					if job.Payload.N < 0 && job.Job.Attempt == 1 {
						errs[i] = errors.New("negative")
					}
				}
				return errs
			})
		}
		start := time.Now()
		consumertest.Run(t, register, square, amount{1})
		results := consumertest.RunBulk(t, register, square, []amount{{1}, {-2}, {3}})
		consumertest.RunWorkflow(t, register, consumer.Workflow{Steps: square.Step("a", amount{})})
		if !slices.Equal(calls, []int{1, 3, 1, 1}) || time.Since(start) > 10*time.Second {
			t.Errorf("calls with %v jobs took %s", calls, time.Since(start))
		}
		for i, attempts := range []int{1, 2, 1} {
			if results[i].Outcome != consumertest.Succeeded || len(results[i].Attempts) != attempts {
				t.Errorf("job %d: %s", i, results[i])
			}
		}
	})
}
