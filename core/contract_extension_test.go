package core_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func extend(x core.Extension) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Extensions = append(c.Extensions, x) }
}

func TestBatchCheckRejectsJobsBeforeTheyStart(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		verdicts := map[string]error{"j-0": jobrun.ErrCancelled, "j-1": core.Fail(errors.New("no"))}
		s.pushJobs(3, "j", "t")
		s.start(map[string]core.Handler{"t": succeed},
			extend(core.Extension{Check: func(context.Context, []*core.Job) []error { panic("broken check") }}),
			extend(core.Extension{Check: func(_ context.Context, jobs []*core.Job) (errs []error) {
				for _, job := range jobs {
					errs = append(errs, verdicts[job.ID])
				}
				return errs
			}}))
		s.pass(time.Second)
		s.wantOutcomes("j-0", core.OutcomeDiscarded)
		s.wantOutcomes("j-1", core.OutcomeDead)
		s.wantOutcomes("j-2", core.OutcomeSuccess)
		s.want("started", len(s.events(eventkind.Started)), 1)
		s.want("logged panics", min(s.logs("check.panic"), 1), 1)
	})
}

func TestCancelDiscardsARunningJobUnlessItSucceeds(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("stops", "stops"), envelope("finishes", "finishes"))
		s.start(map[string]core.Handler{"stops": work(time.Hour), "finishes": ignoreCancel(2 * time.Second)},
			extend(core.Extension{Middleware: func(next core.Handler) core.Handler {
				return func(ctx context.Context, job *core.Job) error {
					time.AfterFunc(time.Second, func() { jobrun.Cancel(ctx) })
					return next(ctx, job)
				}
			}}))
		s.pass(5 * time.Second)
		s.wantOutcomes("stops", core.OutcomeDiscarded)
		s.wantOutcomes("finishes", core.OutcomeSuccess)
	})
}

func TestProgressRestartsTheTimeLimit(t *testing.T) {
	onBroker(t, drivertest.Shapes()[0], func(s *fixture) {
		s.push(envelope("j", "t"))
		s.start(map[string]core.Handler{"t": func(ctx context.Context, job *core.Job) error {
			for i := range int64(4) {
				if err := work(800*time.Millisecond)(ctx, job); err != nil {
					return err
				}
				jobrun.ReportProgress(ctx, i+1, 4, nil)
			}
			return nil
		}}, func(c *core.EngineConfig) { c.Timeout = time.Second })
		s.pass(5 * time.Second)
		s.wantOutcomes("j", core.OutcomeSuccess)
	})
}

func TestPublishInterceptorsRunInOrderAndSeeIDs(t *testing.T) {
	onBroker(t, drivertest.Shapes()[0], func(s *fixture) {
		var seen []string
		named := func(name string) core.Extension {
			return core.Extension{Publish: func(next core.PublishFunc) core.PublishFunc {
				return func(ctx context.Context, jobs []core.Outgoing) []error {
					seen = append(seen, name+jobs[0].Job.ID)
					return next(ctx, jobs)
				}
			}}
		}
		job := &core.Job{Type: "t", Payload: []byte("{}")}
		publisher := core.NewPublisher(s.pub, core.PublisherConfig{Extensions: []core.Extension{named("a"), {}, named("b")}})
		if err := publisher.Publish(s.Context(), job); err != nil {
			s.Fatal(err)
		}
		if want := []string{"a" + job.ID, "b" + job.ID}; !slices.Equal(seen, want) {
			s.Errorf("interceptors saw %v, want %v", seen, want)
		}
	})
}
