package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// tenantLimit is a stage that lets one job per tenant run. The tenant is the job's id up to its dash.
type tenantLimit struct {
	closedUntil time.Time // no job of tenant a starts before, as if a dead worker held its permit
	unkeyed     bool      // its waits have no key

	mu   sync.Mutex
	busy map[string]bool
}

func (l *tenantLimit) install(c *core.EngineConfig) {
	l.busy = map[string]bool{}
	release := func(_ context.Context, tickets []*core.Ticket) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, ticket := range tickets {
			if tenant, ok := ticket.Value.(string); ok {
				delete(l.busy, tenant)
				ticket.Value = nil
			}
		}
	}
	stage := &core.Stage{Admit: l.admit, Release: release, Complete: release}
	c.Extensions = append(c.Extensions, core.Extension{Stage: stage})
}

func (l *tenantLimit) admit(_ context.Context, tickets []*core.Ticket) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ticket := range tickets {
		tenant, _, _ := strings.Cut(ticket.Job().ID, "-")
		if !l.busy[tenant] && (tenant != "a" || !time.Now().Before(l.closedUntil)) {
			l.busy[tenant] = true
			ticket.Value = tenant
			continue
		}
		wait := core.Wait{Reason: "concurrency limit", Key: tenant, Retry: 250 * time.Millisecond, Keep: 8}
		if l.unkeyed {
			wait.Key = ""
		}
		ticket.Wait(wait)
	}
	return nil
}

func TestJobsThatOnlyWaitedDuringTwoCrashesAreNoSuspects(t *testing.T) {
	for name, unkeyed := range map[string]bool{"limit by tenant": false, "limit without a key": true} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				handlers := map[string]core.Handler{"slow": work(8 * time.Second)}
				ordering := func(c *core.EngineConfig) {
					if s.m.Capabilities().Lanes { // the default on Kafka; these jobs have no key
						orderedByKey(c)
					}
				}
				start := func() *engine { return s.start(handlers, (&tenantLimit{unkeyed: unkeyed}).install, ordering) }
				s.pushJobs(12, "a", "slow")
				for range 2 {
					e := start()
					s.pass(6 * time.Second)
					e.crash()
				}
				start()
				s.pass(3 * time.Minute)
				suspects := map[string]bool{}
				for _, ev := range s.events(eventkind.Suspect) {
					suspects[ev.Job.ID] = true
				}
				if len(suspects) > 1 {
					s.Errorf("the suspects are %v, but only one job ran at a time", suspects)
				}
				for i := range 12 {
					s.wantLast(fmt.Sprint("a-", i), core.OutcomeSuccess)
				}
				for _, ev := range s.events(eventkind.Started) {
					if ev.Job.Meta.Get("crashRecoveries") != nil {
						s.Errorf("the handler of %s sees %s", ev.Job.ID, ev.Job.Meta.JSON())
					}
				}
			})
		})
	}
}

func TestSuspectThatWaitsDoesNotBlockOtherJobs(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		const counted = `{"jobId":"a-0","jobType":"t","payload":{},"meta":{"crashes":1}}`
		s.push(counted)
		limit := &tenantLimit{closedUntil: time.Now().Add(40 * time.Second)}
		s.start(map[string]core.Handler{"t": succeed}, limit.install)
		s.pass(time.Second)
		s.pushJobs(1, "b", "t")
		s.pass(time.Second)
		s.wantOutcomes("b-0", core.OutcomeSuccess)
		s.wantOutcomes("a-0")
		s.pass(time.Minute)
		s.wantLast("a-0", core.OutcomeSuccess)
		s.want("isolated runs", min(len(s.events(eventkind.Suspect)), 1), 1)
	})
}

func TestPoisonJobThatWaitsAfterEveryCrashIsDeadLettered(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		const maxCrashes = 2
		s.push(envelope("a-0", "poison"))
		struck := make(chan struct{})
		crashes := 0
		for len(s.m.Held(queue).Dead) == 0 && crashes < 20 {
			limit := &tenantLimit{closedUntil: time.Now().Add(15 * time.Second)}
			e := s.start(map[string]core.Handler{"poison": poisonHandler(struck)}, limit.install,
				func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
			select {
			case <-struck:
				crashes++
			case <-time.After(time.Minute):
			}
			e.crash()
		}
		s.want("crashes", crashes, 4+maxCrashes+1)
		record := s.dead("a-0")
		if record.Reason != jobrun.ReasonCrashed || record.Job.Meta.Get("crashRecoveries") != nil {
			s.Errorf("the dead letter has reason %q and meta %s", record.Reason, record.Job.Meta.JSON())
		}
	})
}

func TestCountedCopyThatHasToWaitIsReplacedAndStillRunsAlone(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.crashTwice("suspect")
		refuseUntil := time.Now().Add(20 * time.Second)
		admit := func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if ticket.Delivery().Charged && time.Now().Before(refuseUntil) {
					ticket.Wait(core.Wait{Reason: "rate limit", Key: "all", Retry: 100 * time.Millisecond})
				}
			}
			return nil
		}
		charged := false
		handler := func(context.Context, *core.Job) error {
			charged = len(s.m.Held(queue).InFlight) == 1 && len(s.events(eventkind.Suspect)) > 2
			return nil
		}
		s.start(map[string]core.Handler{"suspect": handler}, withStage(&core.Stage{Admit: admit}))
		s.pass(time.Minute)
		s.wantLast("suspect", core.OutcomeSuccess)
		if !charged || len(s.outcomesOf("suspect", core.OutcomeDeferred)) == 0 {
			s.Errorf("isolated again: %v; outcomes: %v", charged, s.outcomes("suspect"))
		}
	})
}

func TestSuspectIsNotPartOfABatch(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(`{"jobId":"alone","jobType":"row","payload":{},"meta":{"crashes":1}}`)
		s.pushJobs(3, "j", "row")
		rig := &bulkRig{BulkOptions: core.BulkOptions{Size: 3, Wait: time.Second}}
		rig.start(s)
		s.pass(time.Minute)
		rig.wantSizes(s, 1, 3)
	})
}

func TestLostSuspectReopensTheGateAtOnce(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		gate := suspectgate.New()
		shared := func(c *core.EngineConfig) { c.Gate = gate }
		handlers := map[string]core.Handler{"long": work(time.Hour), "quick": succeed, "suspect": succeed}
		other := newFixture(s.T, drivertest.Republishing())
		other.pushJobs(1, "long", "long")
		other.start(handlers, shared)
		s.crashTwice("suspect")
		e := s.start(handlers, shared)
		s.pass(time.Second)
		other.pushJobs(1, "quick", "quick")
		s.pass(time.Second)
		other.wantOutcomes("quick-0")

		s.m.Pause(queue)
		e.d.Expire()
		s.pass(time.Second)
		other.wantOutcomes("quick-0", core.OutcomeSuccess)
		s.want("starts of the lost job", len(s.events(eventkind.Started)), 0)
	})
}

func TestFailedIsolationIsNotRepeatedInABusyLoop(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.crashTwice("suspect")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpIsolate, Times: 100, Err: errBusy})
		e := s.start(map[string]core.Handler{"suspect": succeed})
		s.pass(2500 * time.Millisecond)
		s.want("tries", len(s.events(eventkind.Suspect)), 3)
		if e.Status().Ready {
			s.Error("the engine is ready although it cannot isolate the job")
		}
	})
}

func TestStaleIsolationDoesNotRunOrSettleTheJob(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.crashTwice("suspect")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpIsolate, Times: 1, LoseReply: true, Err: core.ErrStale})
		e := s.start(map[string]core.Handler{"suspect": succeed})
		s.pass(100 * time.Millisecond)
		s.want("stale deliveries", len(s.events(eventkind.Stale)), 1)
		s.wantOutcomes("suspect")
		if !e.Status().Ready {
			s.Errorf("status: %+v", e.Status())
		}

		e.d.Expire() // the broker redelivers the job with the crash that was counted in advance
		s.pass(time.Second)
		s.wantOutcomes("suspect", core.OutcomeSuccess)
		s.want("crashes", s.events(eventkind.Started)[0].Job.Meta.Crashes(), 0)
	})
}

func TestReplacedSuspectIsNeitherStaleNorFinished(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.crashTwice("suspect")
		s.start(map[string]core.Handler{"suspect": succeed})
		s.pass(time.Minute)
		s.wantOutcomes("suspect", core.OutcomeSuccess)
		s.want("stale deliveries", len(s.events(eventkind.Stale)), 0)
	})
}

// markingSource is an AloneMarker whose first call fails.
type markingSource struct {
	core.Source
	core.Isolator
	marks *int
}

func (m markingSource) MarkAlone(context.Context, *core.Delivery) error {
	*m.marks++
	if *m.marks == 1 {
		return errBusy
	}
	return nil
}

func TestCountedCopyRunsOnlyAfterItsStartIsRecorded(t *testing.T) {
	onBroker(t, shapes.InPlace(), func(s *fixture) {
		s.crashTwice("suspect")
		marks, marksAtStart := 0, 0
		handler := func(context.Context, *core.Job) error {
			marksAtStart = marks
			return nil
		}
		s.start(map[string]core.Handler{"suspect": handler}, wrapSource(func(source core.Source) core.Source {
			return markingSource{Source: source, Isolator: source.(core.Isolator), marks: &marks}
		}))
		s.pass(time.Minute)
		s.want("calls of MarkAlone before the start", marksAtStart, 2)
	})
}

func TestSuspectRunsAloneOnASourceThatCannotCountCrashes(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.crashTwice("suspect")
		s.start(map[string]core.Handler{"suspect": succeed},
			wrapSource(func(source core.Source) core.Source { return struct{ core.Source }{source} }))
		s.pass(time.Second)
		s.wantOutcomes("suspect", core.OutcomeSuccess)
		s.want("isolated runs", len(s.events(eventkind.Suspect)), 1)
	})
}

func TestCountedCopyGetsItsTurnUnderASlowLimit(t *testing.T) {
	for key, want := range map[string]int{"tenant": 4, "": 0} {
		t.Run("wait key "+key, func(t *testing.T) {
			onBroker(t, shapes.Lanes(), func(s *fixture) {
				s.crashTwice("suspect")
				stage := &scriptedStage{mark: func(ticket *core.Ticket) {
					if ticket.Delivery().Charged && ticket.Value == nil { // another job has just taken the token
						ticket.Value = true
						ticket.Wait(core.Wait{Reason: "rate limit", Key: key, Retry: 10 * time.Second})
					}
				}}
				s.start(map[string]core.Handler{"suspect": succeed}, stage.install)
				s.pass(time.Minute)
				s.wantLast("suspect", core.OutcomeSuccess)
				s.want("replaced copies", len(s.outcomesOf("suspect", core.OutcomeDeferred)), want)
			})
		})
	}
}
