package simulation

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// failUntilFixed makes steps of the type custom fail, and then take 10 s to succeed.
func (s *simulation) failUntilFixed() {
	s.custom = func(context.Context, *workflow.Run) error {
		if !s.fixed.Load() {
			return core.Fail(errInjected)
		}
		time.Sleep(10 * time.Second)
		return nil
	}
}

func TestAStepHasOneOwner(t *testing.T) {
	simulate(t, "three dead letters of a step are replayed together", "", func(t *testing.T, s *simulation) {
		s.failUntilFixed()
		s.work()
		s.work()
		s.submit("a custom", "b ok <a")
		s.after(soon, model.Failed, "a")
		for range 2 {
			testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
			s.after(soon, model.Failed, "a")
		}
		s.fixed.Store(true)
		var replays []core.Outgoing
		for _, dead := range s.p.Held("p").Dead {
			job, err := deadops.Revive(dead.Job, time.Now())
			testenv.Must(t, err)
			replays = append(replays, core.Outgoing{Job: job})
		}
		if errs := s.client.Publishers.Publish(t.Context(), "p", replays); len(replays) != 3 || errs != nil {
			t.Fatalf("%d replays: %v", len(replays), errs)
		}
		s.after(time.Minute, model.Succeeded, "a b")
		if record, err := s.jobs.Get(t.Context(), s.step("a").JobID); err != nil || record.State != tracking.StateComplete {
			t.Errorf("the record is %+v: %v", record, err)
		}
	})
	for name, resume := range map[string]func(*simulation){
		"retry":  func(s *simulation) { testenv.Must(s.T, s.workflows.Retry(s.T.Context(), "w")) },
		"replay": (*simulation).replay,
	} {
		simulate(t, "queued cleanup waits for the outcome of a "+name, "", func(_ *testing.T, s *simulation) {
			s.failUntilFixed()
			s.q.Pause("q")
			s.work()
			s.submit("pay custom", "refund ok <pay failed q", "unlock ok <pay always q")
			s.after(soon, model.Running, "pay")
			s.fixed.Store(true)
			resume(s)
			s.after(soon, model.Running, "pay")
			s.q.Resume("q")
			s.after(soon, model.Running, "")
			s.after(time.Minute, model.Succeeded, "unlock")
			s.wantStates(model.StepSkipped, "refund")
		})
		simulate(t, "a "+name+" waits for running cleanup", "", func(_ *testing.T, s *simulation) {
			s.work()
			s.submit("pay fail", "refund slow <pay failed")
			s.after(soon, model.Running, "pay refund")
			s.fixed.Store(true)
			resume(s)
			s.after(soon, model.Running, "")
			s.after(time.Minute, model.Succeeded, "pay")
		})
	}
	for repeat, ran := range map[bool]string{false: "work", true: "clean work"} {
		simulate(t, "after cleanup, a retry runs "+ran, "idempotency: {}", func(t *testing.T, s *simulation) {
			s.work()
			s.submit("work fail", "clean ok <work always")
			s.after(soon, model.Failed, "clean work")
			s.fixed.Store(true)
			testenv.Must(t, s.workflows.RetryWith(t.Context(), "w", workflow.RetryOptions{RepeatCleanup: repeat}))
			s.after(soon, model.Succeeded, ran)
		})
	}
}

func TestEmptyingKeepsTheCleanupThatItReleases(t *testing.T) {
	const steps = 1500
	simulate(t, "several batches", "", func(t *testing.T, s *simulation) {
		s.submit(slices.Concat(numbered(steps, "work# ok"), numbered(10, "clean# ok <work# always"))...)
		report, err := manage.Empty(t.Context(), s.client.ForManage(), "p", tracking.ActionOptions{})
		testenv.Must(t, err)
		if report.Done != steps {
			t.Errorf("got %+v", report)
		}
		s.work()
		s.after(soon, model.Failed, "clean0 clean1 clean2 clean3 clean4 clean5 clean6 clean7 clean8 clean9")
		if step := s.step("work1499"); step.Reason != jobrecord.ReasonEmptied {
			t.Errorf("got %+v", step)
		}
	})
}

func TestResentCallsChangeNothing(t *testing.T) {
	const steps = 600
	simulate(t, "of a submission in several parts", "", func(t *testing.T, s *simulation) {
		s.State.Resends.Store(true)
		s.submit(numbered(steps, "s# ok")...)
		s.State.Resends.Store(false)
		s.work()
		time.Sleep(2 * time.Minute)
		if n := s.runs(); n != steps {
			t.Errorf("%d runs", n)
		}
		if status := s.after(0, model.Succeeded, ""); status.Counts.Total != steps {
			t.Errorf("got %+v", status)
		}
	})
}
