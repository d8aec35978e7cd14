package simulation

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestStoppingARetryingStepStartsNoFallback(t *testing.T) {
	for name, stop := range map[string]func(*simulation) error{
		"cancel": func(s *simulation) error { return s.jobs.Cancel(s.T.Context(), s.step("card").JobID) },
		"rm":     func(s *simulation) error { return s.jobs.Remove(s.T.Context(), s.step("card").JobID) },
		"empty": func(s *simulation) error {
			_, err := manage.Empty(s.T.Context(), s.client.ForManage(), "p", tracking.ActionOptions{})
			return err
		},
	} {
		simulate(t, name, "", func(t *testing.T, s *simulation) {
			s.work()
			s.submit("card retry", "invoice ok <card fallback", "ship ok <card,invoice any")
			s.after(soon, model.Running, "card")
			testenv.Must(t, stop(s))
			status := s.after(time.Minute, model.Failed, "")
			if status.FailedStep != "card" {
				t.Errorf("got %+v", status)
			}
			testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
			s.after(time.Minute, model.Succeeded, "card card ship")
		})
	}
}

// wantRefusal retries the job of a step alone, and in a bulk action.
func (s *simulation) wantRefusal(jobID, reason string) {
	s.T.Helper()
	err := s.jobs.Retry(s.T.Context(), jobID)
	if !errors.Is(err, tracking.ErrWrongState) || !strings.Contains(err.Error(), reason) {
		s.T.Errorf("got %v, want a refusal with %q", err, reason)
	}
	report, err := s.jobs.Apply(s.T.Context(), manage.ActionRetry, tracking.Selection{IDs: []string{jobID}}, tracking.ActionOptions{})
	if err != nil || report.Skipped != 1 || !strings.Contains(report.Detail, reason) {
		s.T.Errorf("got %+v and %v, want a refusal with %q", report, err, reason)
	}
}

func TestRetryOfAStepsJobRunsItOrIsRefused(t *testing.T) {
	simulate(t, "it would not run", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("card fail", "invoice ok <card fallback", "timer ok 1h", "ship ok <invoice,timer first", "late ok 1h")
		s.after(soon, model.Running, "card invoice ship")
		s.wantRefusal(s.step("invoice").JobID, "it has succeeded")
		s.wantRefusal(s.step("card").JobID, "a fallback has taken its place")
		s.wantRefusal(s.step("timer").JobID, "it is skipped")
		late := s.step("late").JobID
		testenv.Must(t, s.workflows.Cancel(t.Context(), "w", false))
		s.wantRefusal(late, "retry the workflow")
		testenv.Must(t, s.workflows.Remove(t.Context(), "w"))
		s.wantRefusal(late, "no longer stored")
	})
	simulate(t, "it waits for its next attempt", "", func(t *testing.T, s *simulation) {
		s.reconfigure("transport: p", "transport: q") // The broker p counts attempts itself.
		s.work()
		s.submit("a retry", "b ok <a")
		s.after(soon, model.Running, "a")
		testenv.Must(t, s.jobs.Retry(t.Context(), s.step("a").JobID))
		s.after(soon, model.Succeeded, "a b")
	})
	simulate(t, "its record is removed, and its workflow is retried", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a fail")
		s.after(soon, model.Failed, "a")
		testenv.Must(t, s.jobs.Remove(t.Context(), s.step("a").JobID))
		s.fixed.Store(true)
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(soon, model.Succeeded, "a")
	})
}
