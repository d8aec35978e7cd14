package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// ignoreCancel returns a handler that runs for a fixed time, even if cancelled.
func ignoreCancel(d time.Duration) core.Handler {
	return func(context.Context, *core.Job) error {
		<-time.After(d)
		return nil
	}
}

// once gives every job its only attempt.
func once(c *core.EngineConfig) { c.Retry.MaxAttempts = 1 }

func TestStuckHandlerLosesItsJobAndSlot(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(2, "stuck", "stuck")
		s.push(envelope("late", "late"))
		s.pushJobs(20, "normal", "normal")
		start := time.Now()
		e := s.start(map[string]core.Handler{
			"stuck":  ignoreCancel(time.Minute),
			"late":   ignoreCancel(1300 * time.Millisecond),
			"normal": work(100 * time.Millisecond),
		}, once, func(c *core.EngineConfig) {
			c.Timeout = time.Second
			c.Binding.Concurrency = 2
		})
		s.pass(10 * time.Second)
		for i := range 20 {
			s.wantOutcomes(fmt.Sprintf("normal-%d", i), core.OutcomeSuccess)
		}
		for _, id := range []string{"stuck-0", "stuck-1", "late"} {
			s.wantOutcomes(id, core.OutcomeDead)
			if r := s.dead(id); r.Reason != jobrun.ReasonExhausted || r.Error != "timed out after 1s" {
				t.Errorf("%s: dead letter says %q: %q", id, r.Reason, r.Error)
			}
		}
		started := map[string]time.Time{}
		for _, ev := range s.events(eventkind.Started) {
			started[ev.Job.ID] = ev.Time
		}
		for _, ev := range s.events(eventkind.Finished) {
			if ev.Outcome != core.OutcomeDead {
				continue
			}
			if after := ev.Time.Sub(started[ev.Job.ID]); after < time.Second || after > 1500*time.Millisecond {
				t.Errorf("%s was settled %v after its start, want 1 to 1.5s", ev.Job.ID, after)
			}
		}
		s.want("handlers that hang still", e.Stuck(), 2)
		s.want("abandoned handlers", len(s.events(eventkind.Stuck)), 3)
		for _, ev := range s.events(eventkind.Stuck) {
			if !strings.Contains(string(ev.Stack), "ignoreCancel") {
				t.Errorf("the stack of %s does not show where it hangs:\n%s", ev.Job.ID, ev.Stack)
			}
		}
		s.pass(time.Until(start.Add(70 * time.Second)))
		s.want("handlers that hang in the end", e.Stuck(), 0)
		s.want("late returns", len(s.events(eventkind.StuckReturned)), 3)
		s.want("settlements", len(s.events(eventkind.Finished)), 23)
	})
}

func TestTooManyStuckHandlersEndTheEngine(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		const jobs, limit = 200, 16
		s.pushJobs(jobs, "stuck", "stuck")
		e := s.start(map[string]core.Handler{"stuck": ignoreCancel(time.Minute)}, once, func(c *core.EngineConfig) {
			c.Timeout = time.Second
			c.MaxStuck = limit
			c.ShutdownTimeout = time.Second
		})
		<-e.ended
		if !errors.Is(e.err, jobrun.ErrTooManyStuck) {
			t.Errorf("Run returned %v, want ErrTooManyStuck", e.err)
		}
		if st := e.Status(); st.Ready || st.Reason == "" {
			t.Errorf("status is %+v, want not ready with a reason", st)
		}
		if most := limit + 4; e.Stuck() > most {
			t.Errorf("%d handlers hang, want at most %d", e.Stuck(), most)
		}
		held := s.m.Held(queue)
		s.want("jobs at the broker", len(held.IDs()), jobs)
		<-time.After(2 * time.Minute) // the handlers return
	})
}

func TestHandlerReturningWithinGraceIsNotStuck(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("slow", "slow"), envelope("done", "done"))
		e := s.start(map[string]core.Handler{
			"slow": work(time.Minute),
			"done": ignoreCancel(1100 * time.Millisecond), // a success counts even after the timeout
		}, once, func(c *core.EngineConfig) { c.Timeout = time.Second })
		s.pass(5 * time.Second)
		s.wantOutcomes("slow", core.OutcomeDead)
		s.wantOutcomes("done", core.OutcomeSuccess)
		s.want("timeouts", len(s.events(eventkind.TimedOut)), 2)
		s.want("stuck", len(s.events(eventkind.Stuck))+e.Stuck(), 0)
	})
}

func TestJobTimeoutOverridesProcessTimeout(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(strings.Replace(envelope("short", "slow"), `"meta":{}`, `"meta":{"timeoutMs":50}`, 1))
		s.start(map[string]core.Handler{"slow": work(time.Minute)}, once, func(c *core.EngineConfig) { c.Timeout = time.Hour })
		s.pass(time.Second)
		if r := s.dead("short"); r.Error != "timed out after 50ms" {
			t.Errorf("dead letter says %q", r.Error)
		}
	})
}

func TestStuckHandlerBlocksItsOrderingKey(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		keyed := func(id, jobType string) core.Message {
			body := strings.Replace(envelope(id, jobType), `"meta":{}`, `"meta":{"partitionKey":"k"}`, 1)
			return core.Message{Body: []byte(body), Key: "k"}
		}
		if errs := s.pub.Publish(t.Context(), []core.Message{keyed("first", "stuck"), keyed("second", "normal")}); errs != nil {
			t.Fatal(errs)
		}
		s.start(map[string]core.Handler{"stuck": ignoreCancel(30 * time.Second), "normal": succeed}, once, func(c *core.EngineConfig) {
			c.Timeout = time.Second
			c.Binding.Ordering = core.OrderingKey
		})
		s.pass(20 * time.Second)
		s.wantOutcomes("first", core.OutcomeDead)
		s.wantOutcomes("second")
		s.pass(20 * time.Second)
		s.wantOutcomes("second", core.OutcomeSuccess)
	})
}

func TestJobExpiresWhileWaitingForItsOrderingKey(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		keyed := func(id string, within time.Duration) core.Message {
			meta := fmt.Sprintf(`"meta":{"partitionKey":"k","deadline":%d}`, time.Now().Add(within).UnixMilli())
			return core.Message{Body: []byte(strings.Replace(envelope(id, "job"), `"meta":{}`, meta, 1)), Key: "k"}
		}
		jobs := []core.Message{keyed("first", time.Second), keyed("late", time.Second), keyed("last", time.Minute)}
		if errs := s.pub.Publish(t.Context(), jobs); errs != nil {
			t.Fatal(errs)
		}
		s.start(map[string]core.Handler{"job": work(2 * time.Second)}, func(c *core.EngineConfig) {
			c.Binding.Ordering = core.OrderingKey
		})
		s.pass(time.Minute)
		s.wantOutcomes("first", core.OutcomeSuccess)
		s.wantOutcomes("late", core.OutcomeDiscarded)
		s.wantOutcomes("last", core.OutcomeSuccess)
		s.want("expired jobs", len(s.events(eventkind.Expired)), 1)
		s.want("started jobs", len(s.events(eventkind.Started)), 2)
	})
}

func TestLateSuccessOfAStuckHandlerIsReported(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(withMeta("late", "t", `"timeoutMs":100`))
		s.start(map[string]core.Handler{"t": func(_ context.Context, job *core.Job) error {
			if job.Attempt == 1 {
				time.Sleep(time.Second)
			}
			return nil
		}})
		s.pass(time.Minute)
		returned := s.events(eventkind.StuckReturned)
		if len(returned) != 1 || returned[0].Outcome != core.OutcomeSuccess {
			s.Errorf("got %+v", returned)
		}
	})
}
