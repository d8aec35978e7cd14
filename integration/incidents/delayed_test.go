package incidents

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestIncidentLastsWhileFailedJobsWaitForADistantRetry(t *testing.T) {
	onShop(t, "retry: {type: fixed, base_delay: 15m}", func(s *site, r *result) {
		r.set(errors.New("HTTP 500"))
		s.publish("shop", "shop.pay", 12)
		sim.Advance(10 * time.Minute)
		s.expectPosts("opened critical")
		s.expectOnly(incident{id: "jobs_failing"})
		r.set(nil)
		sim.Advance(12 * time.Minute)
		s.expectPosts("opened critical, ended critical")
	})
}

func TestJobsThatAreOnlyEverDeferredAreAProblem(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]error{
		"deferred": core.DeferAfter(20*time.Second, nil),
		"released": core.RetryAfter(20*time.Second, errors.New("released")),
	} {
		t.Run(name, func(t *testing.T) {
			onShop(t, "backlog_warning: 1m", func(s *site, r *result) {
				r.set(answer)
				s.publish("shop", "shop.pay", 12)
				s.publish("shop", "shop.poll", 9)
				sim.Advance(3 * time.Minute)
				s.expectPosts("opened warning", "keep being deferred")
				s.expectOnly(incident{id: "jobs_failing:shop:shop.pay"})
				r.set(nil)
				sim.Advance(3 * time.Minute)
				s.expectPosts("opened warning, ended warning")
			})
		})
	}
}

func TestConcurrencyLimitDoesNotHideAJobThatHangs(t *testing.T) {
	t.Parallel()
	var hangs atomic.Bool
	prepare := func(s *site) {
		s.handlers["export"] = func(ctx context.Context, _ *core.Job) error {
			if hangs.Load() {
				<-ctx.Done()
			}
			return nil
		}
	}
	shop := process{name: "shop", keys: "backlog_warning: 1m, handler_timeout: 1h, shutdown_timeout: 1s, concurrency_limit: {limit: 1}"}
	onSite(t, onTables, []process{shop}, prepare, func(s *site) {
		s.publish("shop", "export", 20)
		sim.Advance(time.Minute)
		hangs.Store(true)
		s.publish("shop", "export", 20)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning", `of type "export" has been running for`)
	})
}

func TestSecondFailureAmongRoutineRetriesIsNoProblem(t *testing.T) {
	t.Parallel()
	var jobs, retries atomic.Int64
	prepare := func(s *site) {
		s.handlers["flaky"] = func(_ context.Context, job *core.Job) error {
			fails := (job.Attempt == 1 && jobs.Add(1)%10 == 0) || (job.Attempt == 2 && retries.Add(1)%10 == 1)
			if fails {
				return errors.New("HTTP 500")
			}
			return nil
		}
	}
	onSite(t, onTables, []process{{name: "shop", keys: "retry: {type: fixed, base_delay: 3m}"}}, prepare, func(s *site) {
		s.every(time.Second, func() { s.publish("shop", "flaky", 1) })
		s.expectHealthyFor(5 * time.Minute)
	})
}
