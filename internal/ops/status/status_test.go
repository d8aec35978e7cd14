package status_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const needsState = "? host_lost process_failing no_worker previous_address paused slots_busy jobs_dead jobs_failing workflows_stalled workflows_failed " +
	"schedule_overdue schedule_failing ticks_dropped config_differs"

func TestQueueWithJobsNeedsAWorker(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		s.expect()
		s.publish("mail", "quick", 1, time.Hour)
		s.publish("report", "quick", 2, 0)
		sim.Advance(10 * time.Minute) // the backlog is also old, which is the same problem
		summary := s.expect("critical no_worker report")
		s.contains(summary.Status, status.Critical)
		s.contains(summary.Problems[0].Message, "process report has 2 jobs and no live worker")
		s.contains(summary.Problems[0].Command, "consumer run --process=report")
		s.start()
		s.expect()
	})
}

func TestLostHostIsAProblemAndRunsNoHandlers(t *testing.T) {
	onSite(t, twoProcesses+withState+"tracking: {store: memory}\n", func(t *testing.T, s *site) {
		s.publish("mail", "endless", 3, 0)
		_, store := s.start()
		s.expect()
		running := func(want int64) {
			t.Helper()
			all, err := observe.Overview(t.Context(), s.operator.ForObserve(), []string{"mail"})
			if err != nil || all[0].Running == nil || *all[0].Running != want {
				t.Errorf("got %+v, %v; want %d running", all, err, want)
			}
		}
		running(1)
		store.Down.Store(true)
		sim.Advance(20 * time.Second)
		summary := s.expect("critical no_worker mail", "warning host_lost")
		s.contains(summary.Problems[1].Page, "#/hosts?q=lost")
		running(0)
	})
}

func isPaused(stats observe.ProcessStats) bool { return stats.Paused != nil && *stats.Paused }

func TestPauseOfAllHostsIsListedWithItsBacklog(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.start()
		_, err := s.operator.Fleet.Pause(t.Context(), "mail")
		testenv.Must(s.t, err)
		s.publish("mail", "quick", 3, 0)
		sim.Advance(10 * time.Minute)
		problem := s.expect("warning paused mail").Problems[0]
		s.contains(problem.Message, "process mail is paused on all hosts, with 3 ready jobs")
		s.contains(problem.Command, "consumer resume --process=mail")
		all, err := observe.Overview(t.Context(), s.operator.ForObserve(), nil)
		if err != nil || !isPaused(all[0]) || isPaused(all[1]) {
			t.Errorf("the statistics are %+v, %v; want only mail paused", all, err)
		}
		_, err = s.operator.Fleet.Resume(t.Context(), "mail")
		testenv.Must(s.t, err)
		sim.Advance(5 * time.Second)
		s.expect()
	})
}

func TestBacklogIsOldAfterItsLimit(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		age := 299.0
		s.broker.inspect = func(_ context.Context, _ core.Binding, stats *core.QueueStats) error {
			stats.OldestSeconds = &age
			return nil
		}
		s.start()
		s.publish("mail", "endless", 200, 0)
		sim.Advance(time.Second)
		s.expect()
		age = 301
		s.contains(s.expect("warning old_backlog mail").Problems[0].Message, "the oldest due for 5 min")
		s.operator.Config().Process("mail").BacklogWarning = 0
		s.expect()
	})
}

func TestHistoryStandsInForAnAgeThatTheBrokerLacks(t *testing.T) {
	for _, jobType := range []string{"endless", "minute"} {
		t.Run(jobType, func(t *testing.T) {
			onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
				s.broker.inspect = func(_ context.Context, _ core.Binding, stats *core.QueueStats) error {
					stats.OldestSeconds = nil
					return nil
				}
				s.start()
				s.publish("mail", jobType, 200, 0)
				sim.Advance(3*time.Minute + 20*time.Second)
				s.expect()
				sim.Advance(5 * time.Minute)
				s.contains(s.expect("warning old_backlog mail").Problems[0].Message, "jobs wait for about 7 min")
				s.State.Down.Store(true)
				s.expect("critical store_down state", needsState, "? old_backlog")
			})
		})
	}
}

func TestStoreThatHangsIsDownAndHidesNothing(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		sample, err := observe.Overview(t.Context(), s.operator.ForObserve(), nil)
		testenv.Must(s.t, err)
		s.sampler = func(context.Context) []observe.ProcessStats { return sample } // a sample waits on a mutex, which stops the clock
		s.State.Hangs.Store(true)
		began := time.Now()
		summary := s.expect("critical store_down state", needsState)
		if took := time.Since(began); took >= status.Timeout {
			t.Errorf("the check took %s on the virtual clock", took)
		}
		s.contains(summary.Problems[0].Message, "it does not answer")
		if got := outline(status.Without(summary, []string{"store_down", "paused"})); len(got) != 1 || status.Without(summary, []string{"store_down"}).Status != status.Unknown {
			t.Errorf("without the store's problem %q is left", got)
		}
		if rest := status.Without(summary, status.Kinds()); rest.Status != status.OK {
			t.Errorf("without any kind %+v is left", rest)
		}
	})
}

func TestDriverThatIgnoresItsDeadlineDoesNotDelayTheAnswer(t *testing.T) {
	onSite(t, twoProcesses+withState+"schedules: {tick: {every: 1m, process: mail, type: quick}}", func(t *testing.T, s *site) {
		s.broker.inspect = func(context.Context, core.Binding, *core.QueueStats) error {
			<-t.Context().Done()
			return nil
		}
		began := time.Now()
		s.expect("critical schedule_failing tick", "? broker_down process_failing no_worker paused key_blocked old_backlog")
		if took := time.Since(began); took != status.Timeout {
			t.Errorf("the check took %s on the virtual clock", took)
		}
	})
}

func TestBrokerThatIsDownOrFullIsOneProblem(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		s.start()
		s.broker.full = "no disk space"
		s.contains(s.expect("critical broker_full main").Problems[0].Message, "no disk space")
		s.broker.full, s.broker.fullErr = "", errors.New("no management URL")
		s.contains(s.expect("? broker_full").Unchecked[0].Reason, "transport main: no management URL")

		failing := []string{"mail", "report"}
		s.broker.inspect = func(_ context.Context, b core.Binding, _ *core.QueueStats) error {
			if slices.Contains(failing, b.Queue) {
				return errors.New("dial redis://user:secret@broker: refused")
			}
			return nil
		}
		message := s.expect("critical broker_down main", "? no_worker old_backlog").Problems[0].Message
		s.contains(message, "user:***@broker: refused")
		failing, s.broker.fullErr = failing[1:], nil
		s.contains(s.expect("warning broker_down main", "? no_worker old_backlog").Problems[0].Message, "counting the jobs of report fails")

		s.broker.inspect = func(_ context.Context, _ core.Binding, stats *core.QueueStats) error {
			*stats = core.QueueStats{}
			return nil
		}
		s.expect("? broker_down no_worker old_backlog")
	})
}

func TestStuckHandlerAndDifferentConfigsAreWarnings(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.start()
		s.Config = twoProcesses + "  late: {transport: main, queue: late, handler_timeout: 1s, retry: {max_attempts: 5}}\n" + withState
		registry := core.NewRegistry()
		testenv.Must(s.t, registry.Handle("*", func(context.Context, *core.Job) error {
			<-t.Context().Done()
			return nil
		}))
		s.Start(sim.Program{Registry: registry})
		s.operator = s.OpenForTest(sim.Program{})
		s.publish("late", "stuck", 1, 0)
		sim.Advance(15 * time.Second)
		s.contains(s.expect("warning process_failing late").Problems[0].Message, "is failing on 1 of 1 host: ")
		sim.Advance(status.DeployTime)
		s.expect("warning process_failing late", "warning jobs_dead late", "warning config_differs")
	})
}

func TestSchedulesThatAreOverdueOrWhoseJobsDie(t *testing.T) {
	onSite(t, twoProcesses+withState+"schedules: {tick: {every: 1m, process: mail, type: flaky}}", func(t *testing.T, s *site) {
		for _, name := range []string{"first", "second"} {
			_, err := s.operator.Schedules.Create(t.Context(), schedule.Schedule{Name: name, Every: time.Minute, Process: "report", Type: "quick"})
			testenv.Must(s.t, err)
		}
		started, _ := s.start()
		s.expect()
		s.dying.Store(true)
		sim.Advance(time.Minute)
		problem := s.expect("warning schedule_failing tick").Problems[0]
		s.contains(problem.Message, "no such table")
		s.contains(problem.Page+" "+problem.Command, "#/schedules?q=tick consumer schedules run tick")
		s.dying.Store(false)
		sim.Advance(time.Minute)
		s.expect()
		started.Stop()
		sim.Advance(3 * time.Minute)
		problem = s.expect("critical schedule_overdue tick", "critical schedule_overdue report").Problems[1]
		s.contains(problem.Message, "2 schedules of process report are overdue")
		s.contains(problem.Remedy, "reassign --from=report")
	})
}

func TestEachOfHundredsOfProcessesIsChecked(t *testing.T) {
	const processes = 300
	text := withState + twoProcesses
	for i := range processes {
		text += fmt.Sprintf("  p%d: {transport: main, queue: p%[1]d, concurrency: 1, enabled: %t}\n", i, i < processes-1)
	}
	onSite(t, text, func(t *testing.T, s *site) {
		s.publish("p298", "endless", 1, 0)
		s.expect("critical no_worker p298")
		s.start()
		s.expect()
		_, err := s.operator.Fleet.Pause(t.Context(), "p299") // not enabled, but a host runs it
		testenv.Must(s.t, err)
		s.expect("warning paused p299")
	})
}

func TestHostWithoutAStoreSaysThatItKnowsOnlyItself(t *testing.T) {
	onSite(t, twoProcesses, func(t *testing.T, s *site) {
		started, _ := s.start()
		s.operator = started.Service
		const others = "? host_lost process_failing config_differs"
		s.contains(s.expect(others).Status, status.Unknown)
		_, err := s.operator.Fleet.Pause(t.Context(), "report")
		testenv.Must(s.t, err)
		s.contains(s.expect("warning paused report", others).Problems[0].Message, "paused on this host")
		testenv.Must(s.t, started.Manager().Stop("mail"))
		s.publish("mail", "quick", 1, 0)
		s.contains(s.expect("warning no_worker mail", "warning paused report", others).Problems[0].Message, "no live worker on this host")
	})
}

func TestNarrowHidesOtherProcesses(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.publish("mail", "quick", 1, 0)
		s.publish("report", "quick", 1, 0)
		s.broker.full = "no disk space"
		summary := s.expect("critical broker_full main", "critical no_worker mail", "critical no_worker report")
		status.AddUnchecked(&summary, "old_backlog", "the jobs of mail cannot be counted")
		own := status.Narrow(summary, func(process string) bool { return process == "report" })
		want := []string{"critical broker_full main", "critical no_worker report", "? old_backlog"}
		if text := fmt.Sprint(own); !slices.Equal(outline(own), want) || strings.Contains(text, "mail") || own.Status != status.Critical {
			t.Errorf("got %s", text)
		}
		s.contains(own.Problems[1].Message, "no live worker")
	})
}

func TestWorkflowWithoutAWorkerIsStalled(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		started, _ := s.start()
		testenv.Must(s.t, started.Manager().Stop("report"))
		workflows, err := s.operator.Workflows.Ready()
		testenv.Must(s.t, err)
		job, err := core.NewJob("quick", nil)
		testenv.Must(s.t, err)
		_, _, err = workflows.Submitter.Submit(t.Context(), workflow.Definition{Steps: []workflow.Step{{Name: "a", Process: "report", Outgoing: core.Outgoing{Job: job}}}})
		testenv.Must(s.t, err)
		sim.Advance(5 * time.Minute)
		s.expect("critical no_worker report")
		s.operator.Config().Process("report").Enabled = false
		started.Stop()
		s.Start(sim.Program{Registry: anyJobSucceeds(s), Processes: []string{"mail"}})
		sim.Advance(time.Minute)
		problem := s.expect("critical workflows_stalled report").Problems[0]
		s.contains(fmt.Sprint(problem.Processes, problem.Page), "[report]#/workflows?state=stalled")
	})
}

func anyJobSucceeds(s *site) *core.Registry {
	registry := core.NewRegistry()
	testenv.Must(s.t, registry.Handle("*", func(context.Context, *core.Job) error { return nil }))
	return registry
}

// brokenPool has workers that cannot load their code.
type brokenPool struct{ sim.Pool }

func (brokenPool) Attach(report func(error)) (detach func()) {
	report(errors.New("SyntaxError: invalid syntax"))
	return func() {}
}

func TestProcessThatNeverGetsReadyIsFailing(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		registry := core.NewRegistry()
		testenv.Must(s.t, registry.HandlePool("*", brokenPool{sim.NewPool(1, nil)}))
		s.Start(sim.Program{Registry: registry, Processes: []string{"mail"}})
		s.publish("mail", "quick", 1, 0)
		sim.Advance(20 * time.Second)
		s.expect()
		sim.Advance(15 * time.Second)
		s.contains(s.expect("critical process_failing mail").Problems[0].Message, "SyntaxError")
		sim.Advance(10 * time.Minute)
		s.expect("critical process_failing mail")
	})
}

func TestHostOfAnotherProjectWithTheSameProcessNameIsNoWorker(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		s.Config = strings.Replace(s.Config, "queue: mail", "queue: theirs", 1)
		s.start()
		s.publish("mail", "quick", 3, 0)
		s.expect("critical no_worker mail")
	})
}

func TestRemedyFitsTheErrorOfPostgreSQL(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		for code, remedy := range map[status.ServerError]string{"53300": "CONNECTION LIMIT", "42P01": "consumer db migrate"} {
			s.broker.inspect = func(context.Context, core.Binding, *core.QueueStats) error { return code }
			s.contains(status.Check(s.t.Context(), s.operator.ForStatus(), nil).Problems[0].Remedy, remedy)
		}
	})
}
