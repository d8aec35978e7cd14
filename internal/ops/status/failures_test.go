package status_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const (
	withTracking = "tracking: {store: memory}\n"
	longRetries  = "defaults: {retry: {max_attempts: 25, base_delay: 1s, max_delay: 6h, jitter: 0}}\n"
)

// startFailing runs a host whose jobs fail as their id says, while s.dying is set.
func (s *site) startFailing(errs map[string]error) {
	registry := core.NewRegistry()
	testenv.Must(s.t, registry.Handle("*", func(_ context.Context, job *core.Job) error {
		if !s.dying.Load() {
			return nil
		}
		return errs[job.ID]
	}))
	s.dying.Store(true)
	s.Start(sim.Program{Registry: registry})
}

func (s *site) publishIDs(ids ...string) {
	s.t.Helper()
	for _, id := range ids {
		job, err := core.NewJob("t", nil)
		testenv.Must(s.t, err)
		job.ID = id
		testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.t.Context(), "report", []core.Outgoing{{Job: job}})...))
	}
	sim.Advance(5 * time.Second)
}

func TestDeadJobsEndWithTheirDeadLetters(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		s.startFailing(map[string]error{"-1": core.Fail(errors.New("no such table"))})
		s.publishIDs("-1")
		problem := s.expect("warning jobs_dead report").Problems[0]
		s.contains(problem.ID+" "+problem.Command, "jobs_dead:report:t consumer dlq show --process=report -- -1")
		s.broker.inspect = func(_ context.Context, _ core.Binding, stats *core.QueueStats) error {
			stats.Dead = new(int64)
			return nil
		}
		s.expect("warning jobs_dead report") // The broker's count may be late.
		sim.Advance(status.CountLag)
		s.expect()
		s.operator.Config().Process("report").DeadLetter.Driver = supervision.DeadLogOnly
		s.contains(s.expect("warning jobs_dead report").Problems[0].Remedy, "only in the log")
	})
}

func TestRemovedDeadJobsEndBesideThoseOfAnotherType(t *testing.T) {
	onSite(t, twoProcesses+withState+withTracking, func(t *testing.T, s *site) {
		s.startFailing(map[string]error{"a": core.Fail(errors.New("no such table")), "b": core.Fail(errors.New("no such column"))})
		s.publishIDs("a")
		other := &core.Job{V: 1, ID: "b", Type: "other", Payload: []byte("{}"), Attempt: 1}
		testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(t.Context(), "report", []core.Outgoing{{Job: other}})...))
		sim.Advance(2 * status.CountLag)
		tracker := s.operator.Tracker
		ref, err := tracker.Actions.RefOf(t.Context(), "a")
		testenv.Must(s.t, err)
		removal, err := tracker.Actions.BeginRemoval(t.Context(), []track.Ref{ref})
		testenv.Must(s.t, err)
		errs, err := removal.Finish(t.Context())
		testenv.Must(s.t, errors.Join(errs[0], err))
		s.expect("warning jobs_dead report", "warning jobs_dead report") // Its dead letter is still there.
		s.broker.inspect = func(_ context.Context, _ core.Binding, stats *core.QueueStats) error {
			stats.Dead = new(int64(1))
			return nil
		}
		s.contains(s.expect("warning jobs_dead report").Problems[0].Message, `"other"`)
	})
}

func TestDeadJobEndsWhenItHasSucceeded(t *testing.T) {
	onSite(t, twoProcesses+withState+withTracking, func(_ *testing.T, s *site) {
		s.startFailing(map[string]error{"a": core.Fail(errors.New("no such table"))})
		s.publishIDs("a")
		s.expect("warning jobs_dead report")
		s.dying.Store(false)
		s.publishIDs("a")
		s.expect()
	})
}

func TestFailuresOfAnotherApplicationAreLeftOut(t *testing.T) {
	onSite(t, twoProcesses+withState, func(_ *testing.T, s *site) {
		s.startFailing(map[string]error{"a": core.Fail(errors.New("no such table"))})
		s.publishIDs("a")
		s.operator = s.OpenForTest(sim.Program{Edit: func(cfg *config.Config) { cfg.Processes = cfg.Processes[:1] }})
		s.expect()
	})
}

func TestJobThatKeepsFailingStaysListedBetweenItsRetries(t *testing.T) {
	onSite(t, twoProcesses+withState+withTracking+longRetries, func(t *testing.T, s *site) {
		s.startFailing(map[string]error{"a": errors.New("NameError: x")})
		s.publishIDs("a")
		s.expect()
		sim.Advance(30 * time.Minute)
		problem := s.expect("warning jobs_failing report").Problems[0]
		s.contains(problem.Message+" "+problem.Command, "11 times so far: NameError: x consumer jobs show a")
		tracker := s.operator.Tracker
		testenv.Must(s.t, tracker.Actions.Cancel(t.Context(), "a"))
		s.expect()
	})
}

func TestUntrackedJobIsListedUntilItsRetryHasPassed(t *testing.T) {
	onSite(t, twoProcesses+withState+longRetries, func(_ *testing.T, s *site) {
		s.startFailing(map[string]error{"a": errors.New("NameError: x")})
		s.publishIDs("a")
		sim.Advance(8 * time.Minute) // The tenth attempt is at 511 s.
		s.dying.Store(false)
		s.contains(s.expect("warning jobs_failing report").Problems[0].Command, "consumer history --process=report --type=t")
		sim.Advance(4 * time.Minute)
		s.expect()
	})
}

func TestDeadJobsHideOnlyTheRetriesOfTheSameCause(t *testing.T) {
	for cause, want := range map[string][]string{
		"HTTP 503": {"warning jobs_dead report"},
		"HTTP 422": {"warning jobs_dead report", "warning jobs_failing report"},
	} {
		t.Run(cause, func(t *testing.T) {
			onSite(t, twoProcesses+withState+longRetries, func(_ *testing.T, s *site) {
				s.startFailing(map[string]error{"dies": core.Fail(errors.New(cause)), "retries": errors.New("HTTP 503")})
				s.publishIDs("dies", "retries")
				sim.Advance(time.Minute)
				s.expect(want...)
			})
		})
	}
}

func TestFailedWorkflowEndsWithItsRetry(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.start()
		s.dying.Store(true)
		workflows, err := s.operator.Workflows.Ready()
		testenv.Must(s.t, err)
		step := func(name, process, jobType string) workflow.Step {
			job, err := core.NewJob(jobType, nil)
			testenv.Must(s.t, err)
			return workflow.Step{Name: name, Process: process, Outgoing: core.Outgoing{Job: job}}
		}
		steps := []workflow.Step{step("a", "report", "flaky"), step("b", "mail", "minute")}
		_, _, err = workflows.Submitter.Submit(t.Context(), workflow.Definition{ID: "w", Name: "import", Steps: steps})
		testenv.Must(s.t, err)
		sim.Advance(10 * time.Second)
		s.expect("warning jobs_dead report") // The workflow has not ended yet.
		sim.Advance(time.Minute)
		summary := s.expect("warning workflows_failed import")
		s.contains(summary.Problems[0].Message, `in step "a" of type "flaky": no such table`)
		if own := status.Narrow(summary, func(process string) bool { return process == "mail" }); own.Status != status.OK {
			t.Errorf("a token for another process sees %+v", own)
		}
		s.dying.Store(false)
		testenv.Must(s.t, workflows.Retry(t.Context(), "w"))
		sim.Advance(5 * time.Second)
		s.expect()
	})
}

func TestFailureRateEndsAMinuteAfterTheRecovery(t *testing.T) {
	onSite(t, twoProcesses+withState+withTracking+longRetries, func(_ *testing.T, s *site) {
		down := errors.New("HTTP 503")
		s.startFailing(map[string]error{"a": down, "b": down, "c": down, "d": down})
		s.publishIDs("a", "b", "c", "d")
		s.contains(s.expect("critical jobs_failing report").Problems[0].Message, "12 of the last 12 attempts")
		s.dying.Store(false)
		sim.Advance(30 * time.Second)
		s.expect("warning jobs_failing report")
		sim.Advance(30 * time.Second)
		s.expect()
	})
}

func TestJobThatTimesOutTwiceKeepsFailing(t *testing.T) {
	onSite(t, twoProcesses+withState+longRetries, func(_ *testing.T, s *site) {
		s.start()
		s.publish("report", "endless", 1, 0)
		sim.Advance(3 * time.Minute)
		s.expect()
		sim.Advance(70 * time.Second)
		s.contains(s.expect("warning jobs_failing report").Problems[0].Message, "2 times so far")
	})
}

func TestFailedWorkflowsAreCountedForAWhile(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.start()
		s.dying.Store(true)
		workflows, err := s.operator.Workflows.Ready()
		testenv.Must(s.t, err)
		fail := func(name string) {
			job, err := core.NewJob("flaky", nil)
			testenv.Must(s.t, err)
			steps := []workflow.Step{{Name: "a", Process: "report", Outgoing: core.Outgoing{Job: job}}}
			_, _, err = workflows.Submitter.Submit(t.Context(), workflow.Definition{Name: name, Steps: steps})
			testenv.Must(s.t, err)
			sim.Advance(10 * time.Second)
		}
		fail("import")
		sim.Advance(outcome.DeathWindow)
		s.expect()
		fail("export")
		fail("export")
		summary := s.expect("warning workflows_failed export")
		s.contains(summary.Problems[0].Message, "2 workflows")
	})
}

func TestAnIncidentCountsTheDeadJobsOfAllItsTypes(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		cause := core.Fail(errors.New("no such table"))
		s.startFailing(map[string]error{"a": cause, "b": cause, "c": cause})
		other := &core.Job{V: 1, ID: "c", Type: "other", Payload: []byte("{}"), Attempt: 1}
		testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(t.Context(), "report", []core.Outgoing{{Job: other}})...))
		s.publishIDs("a", "b")
		summary := s.expect("warning jobs_dead report", "warning jobs_dead report")
		s.contains(summary.Incidents[0].Message, "; 3 jobs died in all")
	})
}

func TestFailuresThatGoOnKeepTheirStart(t *testing.T) {
	for kind, deadline := range map[string]time.Duration{"jobs_dead": time.Hour, "jobs_failing": -time.Second} {
		t.Run(kind, func(t *testing.T) {
			onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
				s.startFailing(map[string]error{"j": core.Fail(errors.New("no such table"))})
				failFor := func(length time.Duration) {
					t.Helper()
					began := time.Now()
					for time.Since(began) < length {
						job, err := core.NewJob("t", nil)
						testenv.Must(t, err)
						job.ID = "j"
						testenv.Must(t, job.Meta.Set("deadline", time.Now().Add(deadline).UnixMilli()))
						testenv.Must(t, errors.Join(s.operator.Publishers.Publish(t.Context(), "report", []core.Outgoing{{Job: job}})...))
						sim.Advance(10 * time.Second)
					}
					problems := status.Check(t.Context(), s.operator.ForStatus(), nil).Problems
					i := slices.IndexFunc(problems, func(p status.Problem) bool { return p.Kind == kind })
					if i < 0 || problems[i].Since.Sub(began).Abs() > time.Second {
						t.Errorf("the failures began at %s, but the problems are %+v", began, problems)
					}
				}
				failFor(50 * time.Second)
				sim.Advance(outcome.DeathWindow + time.Minute)
				failFor(2 * outcome.DeathWindow)
			})
		})
	}
}
