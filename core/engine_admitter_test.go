package core_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// scriptedStage records its calls as "admit a b", and lets a test mark the tickets.
type scriptedStage struct {
	mark  func(*core.Ticket)
	delay time.Duration // of each Admit with tickets
	err   func() error

	mu    sync.Mutex
	calls []string
}

func (g *scriptedStage) note(call string, tickets []*core.Ticket) {
	for _, ticket := range tickets {
		call += " " + ticket.Job().ID
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.calls = append(g.calls, call)
}

func (g *scriptedStage) stage() *core.Stage {
	return &core.Stage{
		Admit: func(_ context.Context, tickets []*core.Ticket) error {
			if len(tickets) > 0 {
				g.note("admit", tickets)
				time.Sleep(g.delay)
			}
			for i := 0; g.mark != nil && i < len(tickets); i++ {
				g.mark(tickets[i])
			}
			if g.err != nil {
				return g.err()
			}
			return nil
		},
		Release: func(_ context.Context, tickets []*core.Ticket) { g.note("release", tickets) },
	}
}

func (g *scriptedStage) install(c *core.EngineConfig) { withStage(g.stage())(c) }

// count counts the calls that start with prefix.
func (g *scriptedStage) count(prefix string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(g.calls), func(call string) bool { return !strings.HasPrefix(call, prefix) }))
}

func (g *scriptedStage) want(s *fixture, calls ...string) {
	s.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(g.calls, calls) {
		s.Errorf("the stage had the calls %q, want %q", g.calls, calls)
	}
}

// waitUntil returns a mark that makes every job wait for a while.
func waitUntil(d time.Duration, wait core.Wait) func(*core.Ticket) {
	end := time.Now().Add(d)
	return func(ticket *core.Ticket) {
		if time.Now().Before(end) {
			ticket.Wait(wait)
		}
	}
}

var succeeding = map[string]core.Handler{"t": succeed}

func TestStageCancelsAndRejectsJobsBeforeTheyStart(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(4, "j", "t")
		stage := &scriptedStage{mark: func(ticket *core.Ticket) {
			switch ticket.Job().ID {
			case "j-0":
				ticket.Cancel()
			case "j-1":
				ticket.Reject(jobrun.ErrCancelled)
			case "j-2":
				ticket.Reject(core.Fail(errBusy))
			}
		}}
		s.start(succeeding, stage.install)
		s.pass(time.Second)
		s.wantOutcomes("j-0", core.OutcomeDiscarded)
		s.wantOutcomes("j-1", core.OutcomeDiscarded)
		s.wantOutcomes("j-2", core.OutcomeDead)
		s.wantStarts("j-3")
	})
}

func TestLaterStagesDoNotKeepWhatTheyGaveARefusedJob(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		first := &scriptedStage{mark: func(ticket *core.Ticket) {
			if strings.HasSuffix(ticket.Job().ID, "-0") {
				ticket.Reject(core.Fail(errBusy))
			}
		}}
		var second scriptedStage
		s.pushJobs(2, "a", "t")
		e := s.start(succeeding, first.install, second.install)
		for _, name := range []string{"b", "c"} {
			s.pass(100 * time.Millisecond)
			e.Pause()
			s.pass(100 * time.Millisecond)
			s.push(envelope(name+"-0", "t"), envelope(name+"-1", "t"))
			e.Resume()
		}
		s.pass(100 * time.Millisecond)
		first.want(s, "admit a-0 a-1", "admit b-0 b-1", "admit c-0 c-1")
		// After the first refusal, the stages are called one after another.
		second.want(s, "admit a-0 a-1", "release a-0 a-1", "admit a-1", "admit b-1", "admit c-1")
	})
}

func TestStagesAreCalledAtOnceAgainAfterARefusalByTheLastOne(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		first := &scriptedStage{delay: 20 * time.Millisecond}
		last := &scriptedStage{delay: 20 * time.Millisecond, mark: func(ticket *core.Ticket) {
			if ticket.Job().ID == "refused" {
				ticket.Reject(core.Fail(errBusy))
			}
		}}
		s.push(envelope("refused", "t"))
		s.start(succeeding, first.install, last.install)
		s.pass(time.Second)
		s.push(envelope("next", "t"))
		s.pass(30 * time.Millisecond)
		s.wantStarts("next")
	})
}

func TestFailingStageMakesJobsWaitAndTheEngineUnready(t *testing.T) {
	failures := map[string]func() error{"error": func() error { return errBusy }, "panic": func() error { panic("broken") }}
	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				recovers := time.Now().Add(10 * time.Second)
				stage := &scriptedStage{err: func() error {
					if time.Now().Before(recovers) {
						return fail()
					}
					return nil
				}}
				e := s.start(succeeding, stage.install)
				s.pass(3 * time.Second)
				if !strings.HasPrefix(e.Status().Reason, "jobs cannot start: ") {
					s.Errorf("an idle engine has status %+v", e.Status())
				}
				s.pushJobs(20, "j", "t")
				s.pass(3 * time.Second)
				s.want("jobs taken from the broker", e.Held(), 4)
				s.want("reports of waiting jobs", len(s.events(eventkind.Waiting)), 4)
				s.wantStarts()
				s.pass(10 * time.Second)
				s.want("started", len(s.events(eventkind.Started)), 20)
				if !e.Status().Ready {
					s.Errorf("status after the recovery: %+v", e.Status())
				}
			})
		})
	}
}

func TestJobThatWaitedForASlotIsAdmittedAgain(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		var stage scriptedStage
		s.pushKeyed("k", "quick", "warm")
		s.start(map[string]core.Handler{"quick": succeed, "slow": work(time.Second)}, stage.install, slots(1))
		s.pass(100 * time.Millisecond)
		s.pushKeyed("k", "slow", "slow")
		s.pass(time.Millisecond)
		s.pushKeyed("k", "quick", "late")
		s.pass(5 * time.Second)
		stage.want(s, "admit warm", "admit slow", "admit late", "release late", "admit late")
		s.wantStarts("warm", "slow", "late")
	})
}

func TestSlowAdmissionIsRepeatedOnlyAFewTimes(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := &scriptedStage{delay: 200 * time.Millisecond}
		s.pushJobs(1, "j", "t")
		s.start(succeeding, stage.install)
		s.pass(time.Minute)
		s.wantStarts("j-0")
		s.want("admissions", stage.count("admit"), 4)
	})
}

func TestNoMoreJobsAreAdmittedThanTheSlotsCanStart(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		var stage scriptedStage
		s.pushJobs(6, "j", "slow")
		s.start(map[string]core.Handler{"slow": work(time.Second)}, stage.install, slots(1))
		s.pass(6*time.Second + 500*time.Millisecond)
		s.want("finished", len(s.events(eventkind.Finished)), 6)
		s.want("admissions that were undone", stage.count("release"), 0)
	})
}

func TestWaitingJobEndsAtItsDeadlineOrWhenItIsCancelled(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		deadline := time.Now().Add(2 * time.Second).UnixMilli()
		s.push(withMeta("expires", "t", fmt.Sprintf(`"deadline":%d`, deadline)), envelope("cancelled", "t"))
		stage := &scriptedStage{mark: func(ticket *core.Ticket) {
			if ticket.Job().ID == "cancelled" {
				time.AfterFunc(time.Second, ticket.Cancel)
			}
			ticket.Wait(core.Wait{Reason: "rate limit", Retry: 30 * time.Second})
		}}
		s.start(succeeding, stage.install)
		s.pass(3 * time.Second)
		s.wantOutcomes("expires", core.OutcomeDiscarded)
		s.wantOutcomes("cancelled", core.OutcomeDiscarded)
		s.want("expired", len(s.events(eventkind.Expired)), 1)
	})
}

func TestJobThatExpiresBeforeItsAdmissionTakesNoToken(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		var stage scriptedStage
		s.pushKeyed("k", "slow", "first")
		s.start(map[string]core.Handler{"slow": work(time.Second)}, stage.install, slots(1))
		s.pass(time.Millisecond)
		deadline := time.Now().Add(500 * time.Millisecond).UnixMilli()
		for i := range 4 {
			s.push(withMeta(fmt.Sprint("late-", i), "slow", fmt.Sprintf(`"deadline":%d`, deadline)))
		}
		s.pass(5 * time.Second)
		s.want("admissions", stage.count("admit"), 1)
		s.want("expired", len(s.events(eventkind.Expired)), 4)
	})
}

func TestLongWaitsEndInARequeue(t *testing.T) {
	for _, c := range []struct {
		name     string
		shape    drivertest.Shape
		priority core.PriorityMode
		after    time.Duration
		want     int
	}{
		{"not before a minute", drivertest.Republishing(), core.PriorityNone, 59 * time.Second, 0},
		{"after a minute", drivertest.Republishing(), core.PriorityNone, 61 * time.Second, 1},
		{"sooner with priorities", drivertest.Republishing(), core.PriorityLevels, 6 * time.Second, 1},
		{"never on a lane", shapes.Lanes(), core.PriorityNone, 61 * time.Second, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			onBroker(t, c.shape, func(s *fixture) {
				stage := &scriptedStage{mark: waitUntil(time.Hour, core.Wait{Reason: "rate limit", Retry: time.Second})}
				s.pushJobs(3, "j", "t")
				s.start(succeeding, stage.install, func(cfg *core.EngineConfig) { cfg.Binding.Priority = c.priority })
				s.pass(c.after)
				s.want("requeue rounds", len(s.events(eventkind.PrefetchRequeued)), c.want)
				s.want("finished", len(s.events(eventkind.Finished)), 0)
			})
		})
	}
}

func TestSurplusOfAKeyIsPostponedByTheDelaysOfItsStage(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := (&scriptedStage{mark: waitUntil(time.Hour, core.Wait{Reason: "rate limit", Key: "k", Retry: 7 * time.Second})}).stage()
		stage.Postpone = func(context.Context, []*core.Ticket) []time.Duration { return []time.Duration{time.Minute, time.Hour} }
		s.pushJobs(3, "j", "t")
		s.push(withMeta("expires", "t", fmt.Sprintf(`"deadline":%d`, time.Now().Add(30*time.Second).UnixMilli())), envelope("last", "t"))
		s.start(succeeding, withStage(stage), slots(8))
		s.pass(2 * time.Second)
		delays := map[string]time.Duration{}
		for _, ev := range s.events(eventkind.Finished) {
			delays[ev.Job.ID] = ev.Delay.Round(5 * time.Second)
			if ev.Reason != jobrun.ReasonPostponed || ev.ErrText != "rate limit" || len(ev.Job.Meta.Get("crashRecoveries")) > 0 {
				s.Errorf("job %s ended with %q, %q", ev.Job.ID, ev.Reason, ev.ErrText)
			}
		}
		want := "map[expires:30s j-2:1m0s last:5s]"
		if fmt.Sprint(delays) != want {
			s.Errorf("delays: %v, want %s", delays, want)
		}
	})
}

func TestManyKeysKeepOnlyTheEarliestJobsInMemory(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := &scriptedStage{mark: func(ticket *core.Ticket) {
			ticket.Wait(core.Wait{Reason: "rate limit", Key: ticket.Job().ID, Retry: 30 * time.Second})
		}}
		s.pushJobs(100, "j", "t")
		e := s.start(succeeding, stage.install)
		s.pass(time.Second)
		s.want("jobs in memory", e.Held(), 16)
		s.wantOutcomes("j-15")
		s.wantOutcomes("j-16", core.OutcomeDeferred)
	})
}

func TestJobsThatMustStayAreNotPostponed(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := &scriptedStage{mark: waitUntil(time.Hour, core.Wait{Reason: "store down", Key: "k", Stay: true, Retry: time.Second})}
		s.pushJobs(100, "j", "t")
		e := s.start(succeeding, stage.install)
		s.pass(30 * time.Second)
		s.want("jobs in memory", e.Held(), 4+16)
		s.want("finished", len(s.events(eventkind.Finished)), 0)
	})
}

func TestNewArrivalsDoNotDelayTheNextTryOfAKey(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := &scriptedStage{mark: waitUntil(900*time.Millisecond, core.Wait{Reason: "rate limit", Key: "k", Retry: time.Second})}
		s.push(envelope("first", "t"))
		s.start(succeeding, stage.install, slots(1))
		s.pass(800 * time.Millisecond)
		s.push(envelope("second", "t"))
		s.pass(150 * time.Millisecond)
		s.wantStarts()
		s.pass(100 * time.Millisecond)
		s.wantStarts("first", "second")
	})
}

func TestPauseRequeuesJobsInEveryPhaseOfAdmission(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		stage := &scriptedStage{delay: 50 * time.Millisecond, mark: func(ticket *core.Ticket) {
			if ticket.Job().ID == "waits" {
				ticket.Wait(core.Wait{Reason: "rate limit", Key: "k", Retry: time.Minute})
			}
		}}
		e := s.start(succeeding, stage.install)
		for _, id := range []string{"waits", "in a call", "pending"} {
			s.push(envelope(id, "t"))
			s.pass(40 * time.Millisecond)
		}
		s.push(envelope("also pending", "t"))
		s.pass(10 * time.Millisecond)
		e.Pause()
		s.pass(time.Second)
		s.wantStarts("in a call") // its call ended before the pause
		s.want("jobs in memory", e.Held(), 0)
		s.wantOutcomes("waits", core.OutcomeReleased)
		s.wantOutcomes("pending", core.OutcomeReleased)
		s.wantOutcomes("also pending", core.OutcomeReleased)
	})
}

func TestShutdownDuringAnAdmissionStartsNothingAndKeepsTheStatus(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		admit := func(ctx context.Context, tickets []*core.Ticket) error {
			if len(tickets) > 0 {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		s.pushJobs(2, "j", "t")
		e := s.start(succeeding, withStage(&core.Stage{Admit: admit}))
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Fatal(err)
		}
		s.wantStarts()
		s.wantOutcomes("j-0", core.OutcomeReleased)
		for _, ev := range s.events(eventkind.Status) {
			if !ev.Status.Ready {
				s.Errorf("the shutdown reported %+v", ev.Status)
			}
		}
	})
}

// heldRetries is a RetryHolder.
type heldRetries struct {
	core.Source
	held      []*core.Delivery
	expedited chan string
}

func (h heldRetries) HeldRetries() []*core.Delivery { return h.held }

func (h heldRetries) Expedite(due []*core.Delivery) {
	for _, d := range due {
		h.expedited <- d.Ref
	}
}

func TestCancelledRetryThatIsHeldInPlaceIsDeliveredEarly(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		source := heldRetries{expedited: make(chan string, 10)}
		for ref, body := range map[string]string{"0": envelope("cancelled", "t"), "1": envelope("other", "t"), "2": "{"} {
			source.held = append(source.held, &core.Delivery{Ref: ref, Body: []byte(body)})
		}
		cancelled := func(_ context.Context, tickets []*core.Ticket) (each []bool) {
			for _, ticket := range tickets {
				each = append(each, ticket.Job().ID == "cancelled")
			}
			return each
		}
		s.start(succeeding, withStage(&core.Stage{}), withStage(&core.Stage{Cancelled: cancelled}),
			wrapSource(func(inner core.Source) core.Source {
				source.Source = inner
				return source
			}))
		s.pass(1500 * time.Millisecond)
		if len(source.expedited) != 1 || <-source.expedited != "0" {
			s.Error("the cancelled retry is not the only one that was expedited")
		}
		s.want("panics", s.logs("stage.panic"), 0)
	})
}

func TestStageWithoutFunctionsChangesNothing(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		waits := &scriptedStage{mark: waitUntil(3*time.Second, core.Wait{Reason: "rate limit", Key: "k", Retry: time.Second})}
		s.pushJobs(5, "j", "row")
		rig := &bulkRig{BulkOptions: core.BulkOptions{Size: 10, Wait: time.Second}}
		rig.start(s, waits.install, withStage(&core.Stage{}))
		s.pass(time.Minute)
		s.want("started", len(s.events(eventkind.Started)), 5)
		s.want("panics", s.logs("stage.panic"), 0)
	})
}
