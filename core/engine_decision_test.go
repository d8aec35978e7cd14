package core_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

func TestPostponeCostsNoAttemptAndNoDeferral(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		var runs atomic.Int32
		s.push(envelope("j", "t"))
		s.start(map[string]core.Handler{"t": func(_ context.Context, job *core.Job) error {
			s.want("attempt", job.Attempt, 1)
			s.want("deferred", job.Meta.Deferred(), 0)
			if runs.Add(1) <= 3 {
				return jobresult.Postpone(time.Second, nil)
			}
			return nil
		}}, func(c *core.EngineConfig) { c.MaxDefers = 1 })
		s.pass(5 * time.Second)
		s.wantOutcomes("j", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeSuccess)
	})
}

func TestTooLargeJobKeepsItsIDAndType(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("big", "t"))
		s.start(map[string]core.Handler{"t": succeed}, func(c *core.EngineConfig) { c.MaxSize = 10 })
		s.pass(time.Second)
		if r := s.dead("big"); r.Reason != jobrun.ReasonTooLarge || string(r.Job.Append(nil)) != envelope("big", "t") {
			s.Errorf("dead letter %s: %s", r.Reason, r.Job.Append(nil))
		}
	})
}

func TestWaitIsMeasuredFromTheDueTime(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		if err := core.NewPublisher(s.pub, core.PublisherConfig{}).PublishAfter(s.Context(), &core.Job{Type: "t"}, 5*time.Second); err != nil {
			s.Fatal(err)
		}
		s.pass(7 * time.Second)
		s.start(map[string]core.Handler{"t": func(context.Context, *core.Job) error { return core.RetryAfter(time.Minute, nil) }})
		s.pass(90 * time.Second)
		started := s.events(eventkind.Started)
		if len(started) != 2 || started[0].Wait != 2*time.Second || started[1].Wait != time.Nanosecond {
			s.Errorf("want a wait of 2s and then the minimum, got %+v", started)
		}
	})
}

func TestBindingWithoutQueueIsASetupError(t *testing.T) {
	t.Parallel()
	if _, err := drivertest.NewMemory(drivertest.Republishing()).Open().OpenPublisher(t.Context(), core.Binding{}); !setuperr.Is(err) {
		t.Errorf("got %v", err)
	}
}

func TestPolicyEndsAJobAboveMaxCrashes(t *testing.T) {
	job, err := core.Decode([]byte(`{"v":1,"jobId":"a","jobType":"t","payload":{},"meta":{"crashes":3}}`))
	if err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int]string{2: jobrun.ReasonCrashed, 3: ""} {
		policy := core.Policy{MaxCrashes: limit}
		decision, _ := policy.Before(job, time.Now())
		if decision.Reason != want {
			t.Errorf("with a limit of %d, the reason is %q, want %q", limit, decision.Reason, want)
		}
	}
}
