package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func TestGracefulShutdownFinishesRunningJobsAndRequeuesTheRest(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(20, "job", "job")
		e := s.start(map[string]core.Handler{"job": work(time.Second)})
		s.pass(100 * time.Millisecond)
		if err := e.drain(); err != nil {
			t.Errorf("stop: %v", err)
		}
		done := 0
		for _, ev := range s.events(eventkind.Finished) {
			if ev.Job == nil {
				t.Errorf("event with outcome %s does not identify its job", ev.Outcome)
			}
			if ev.Outcome == core.OutcomeSuccess {
				done++
			}
		}
		s.want("jobs that finished", done, 4)
		held := s.m.Held(queue)
		s.want("ready jobs", len(held.Ready), 16)
		s.want("jobs in flight", len(held.InFlight), 0)
		for _, body := range held.Ready {
			if !strings.Contains(string(body), `"attempt":1`) || strings.Contains(string(body), "crashes") {
				t.Errorf("a requeued job used an attempt or counted a crash: %s", body)
			}
		}
	})
}

func TestShutdownTimeoutCancelsAndRequeues(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(3, "job", "job")
		causes := make(chan error, 3)
		e := s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return ctx.Err()
		}}, func(c *core.EngineConfig) { c.ShutdownTimeout = 2 * time.Second })
		s.pass(time.Millisecond)
		start := time.Now()
		if err := e.drain(); err != nil {
			t.Errorf("stop: %v", err)
		}
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("the stop took %v, want 2s", took)
		}
		for range 3 {
			if cause := <-causes; !errors.Is(cause, core.ErrStopping) {
				t.Errorf("a handler's context ended with %v, want ErrStopping", cause)
			}
		}
		s.want("ready jobs", len(s.m.Held(queue).Ready), 3)
		for _, ev := range s.events(eventkind.Finished) {
			if ev.Outcome != core.OutcomeReleased {
				t.Errorf("%s ended as %s, want released", ev.Job.ID, ev.Outcome)
			}
		}
	})
}

func TestWindDownIgnoresShutdownTimeout(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(20, "job", "job")
		e := s.start(map[string]core.Handler{"job": work(time.Hour)}, func(c *core.EngineConfig) { c.ShutdownTimeout = time.Second })
		s.pass(time.Millisecond)
		e.WindDown()
		s.pass(time.Hour - 2*time.Millisecond)
		if st := e.Status(); !st.Ready {
			t.Errorf("status is %+v, want that of a busy engine", st)
		}
		<-e.ended
		if e.err != nil {
			t.Errorf("Run returned %v", e.err)
		}
		s.want("handler runs", len(s.events(eventkind.Started)), 4)
		s.want("ready jobs", len(s.m.Held(queue).Ready), 16)
		s.want("jobs in flight", len(s.m.Held(queue).InFlight), 0)
	})
}

func TestShutdownInterruptsWindDown(t *testing.T) {
	for name, c := range map[string]struct {
		stop  func(e *engine)
		takes time.Duration
	}{
		"graceful": {func(e *engine) { e.stop() }, 2 * time.Second},
		"hard":     {func(e *engine) { e.Abort() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				s.pushJobs(3, "job", "job")
				e := s.start(map[string]core.Handler{"job": work(time.Hour)}, func(c *core.EngineConfig) { c.ShutdownTimeout = 2 * time.Second })
				s.pass(time.Millisecond)
				e.WindDown()
				s.pass(time.Minute)
				start := time.Now()
				c.stop(e)
				<-e.ended
				if took := time.Since(start); took != c.takes || e.err != nil {
					t.Errorf("the stop took %v, want %v, and gave %v", took, c.takes, e.err)
				}
				s.want("ready jobs", len(s.m.Held(queue).Ready), 3)
			})
		})
	}
}

func TestResultCountsDuringForcedShutdown(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(envelope("job", "job"))
		e := s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			<-ctx.Done()
			return nil
		}}, func(c *core.EngineConfig) { c.ShutdownTimeout = time.Second })
		s.pass(time.Millisecond)
		if err := e.drain(); err != nil {
			t.Errorf("stop: %v", err)
		}
		s.wantOutcomes("job", core.OutcomeSuccess)
	})
}

func TestAbortDoesNotWaitForHandlers(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(2, "job", "job")
		e := s.start(map[string]core.Handler{"job": ignoreCancel(time.Minute)})
		s.pass(time.Millisecond)
		start := time.Now()
		e.Abort()
		<-e.ended
		if took := time.Since(start); took > time.Second {
			t.Errorf("Abort took %v, want less than 1s", took)
		}
		s.want("jobs at the broker", len(s.m.Held(queue).IDs()), 2)
		<-time.After(time.Minute) // the handlers return
	})
}

func TestShutdownKeepsResultsThroughAnOutageWithinItsTimeout(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(1, "job", "job")
		e := s.start(map[string]core.Handler{"job": work(time.Second)})
		s.pass(time.Millisecond)
		s.m.Down()
		time.AfterFunc(23*time.Second, s.m.Up)
		err := e.drain()
		if err != nil {
			t.Fatal(err)
		}
		s.wantOutcomes("job-0", core.OutcomeSuccess)
	})
}

func TestShutdownDuringAnOutageListsUnsettledJobs(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(2, "job", "job")
		e := s.start(map[string]core.Handler{"job": work(time.Second)})
		s.pass(time.Millisecond)
		s.m.Down()
		err := e.drain()
		var unsettled *jobrun.UnsettledError
		if !errors.As(err, &unsettled) {
			t.Fatalf("Run returned %v, want an *UnsettledError", err)
		}
		slices.Sort(unsettled.IDs)
		if !slices.Equal(unsettled.IDs, []string{"job-0", "job-1"}) {
			t.Errorf("unsettled are %v, want both jobs", unsettled.IDs)
		}
		s.m.Up()
		s.start(map[string]core.Handler{"job": succeed})
		s.pass(5 * time.Second)
		s.wantOutcomes("job-0", core.OutcomeSuccess)
		s.wantOutcomes("job-1", core.OutcomeSuccess)
	})
}

func TestShutdownRequeuesAJobThatCannotBeSettled(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(2, "job", "job")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Err: errors.New("refused")})
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			t.Errorf("Run returned %v", err)
		}
		for _, id := range []string{"job-0", "job-1"} {
			s.wantOutcomes(id, core.OutcomeReleased)
		}
	})
}

func TestAYieldThatCannotBeSettledReturnsWithItsCheckpoint(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var starts []string
		handlers := map[string]core.Handler{"long": func(ctx context.Context, job *core.Job) error {
			starts = append(starts, string(core.WithCurrentCheckpoint(ctx, job).Checkpoint().Value))
			if len(starts) > 1 {
				return nil
			}
			jobrun.RequestYield(ctx)
			return saveNumber(ctx, 7)
		}}
		s.push(envelope("job", "long"))
		remove := s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Err: errors.New("refused")})
		e := s.start(handlers)
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Errorf("Run returned %v", err)
		}
		remove()
		s.start(handlers)
		s.pass(time.Second)
		if !slices.Equal(starts, []string{"", "7"}) {
			s.Errorf("the runs started at %q, want the second at 7", starts)
		}
	})
}

func TestJobRequeuedBeforeDecodingIsIdentified(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		e := s.start(map[string]core.Handler{"job": succeed})
		for i := range 100 { // the order in which the fetcher sees the two is random
			s.pass(time.Millisecond)
			s.push(envelope(fmt.Sprintf("job-%d", i), "job"))
			e.Pause()
			s.pass(time.Millisecond)
			e.Resume()
		}
		s.pass(time.Second)
		released := 0
		for _, ev := range s.events(eventkind.Finished) {
			if ev.Job == nil {
				t.Errorf("event with outcome %s does not identify its job", ev.Outcome)
				return
			}
			if ev.Outcome == core.OutcomeReleased {
				released++
			}
		}
		if released == 0 {
			t.Error("no job went back unread")
		}
	})
}

func TestPausedEngineHoldsNoJobsAndIsReady(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Millisecond)
		e.Pause()
		s.pushJobs(5, "job", "job")
		s.pass(time.Minute)
		s.want("handler runs while paused", len(s.events(eventkind.Started)), 0)
		if st := e.Status(); !st.Ready || !st.Paused {
			t.Errorf("status is %+v, want ready and paused", st)
		}
		s.want("ready jobs", len(s.m.Held(queue).Ready), 5)
		e.Resume()
		s.pass(time.Second)
		s.want("handler runs after Resume", len(s.events(eventkind.Started)), 5)
	})
}

func TestReadinessFollowsTheBroker(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Millisecond)
		ready := func(want bool) {
			t.Helper()
			if st := e.Status(); st.Ready != want || (!want && st.Reason == "") {
				t.Errorf("status is %+v, want ready %v", st, want)
			}
		}
		ready(true)
		s.m.Down()
		s.pass(time.Second)
		ready(false)
		s.m.Up()
		s.pass(10 * time.Second)
		ready(true)
	})
}

func TestOnlySetupErrorsStopTheEngine(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpReceive, Times: 2, Err: errors.New("hiccup")})
		s.m.Inject(drivertest.Fault{Op: drivertest.OpReceive, Skip: 2, Err: &core.SetupError{Sentence: "the queue is gone: declare it"}})
		s.push(envelope("job", "job"))
		e := s.start(map[string]core.Handler{"job": succeed})
		<-e.ended
		var setup *core.SetupError
		if !errors.As(e.err, &setup) {
			t.Errorf("Run returned %v, want the *SetupError", e.err)
		}
	})
}

func TestMissingCapabilityFailsAtStartup(t *testing.T) {
	t.Parallel()
	for name, ask := range map[string]func(*core.Binding){
		"priority": func(b *core.Binding) { b.Priority = core.PriorityLevels },
		"key":      func(b *core.Binding) { b.Ordering = core.OrderingKey },
		"queue":    func(b *core.Binding) { b.Ordering = core.OrderingQueue },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t, shapes.InPlace())
				e := s.start(map[string]core.Handler{"job": succeed}, func(c *core.EngineConfig) { ask(&c.Binding) })
				<-e.ended
				var setup *core.SetupError
				if !errors.As(e.err, &setup) || !strings.Contains(setup.Sentence, "job") {
					t.Errorf("Run returned %v, want a *SetupError that names the process", e.err)
				}
			})
		})
	}
}
