package simulation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestStepThatIsDoneBeforeMakesTheSameChoice(t *testing.T) {
	order := []string{`check custom "idempotencyKey":"order-7"`, "ship ok <check", "refund ok <check"}
	runAndRemove := func(s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Skip(ctx, []string{"refund"}) }
		s.work()
		s.submit(order...)
		s.after(soon, model.Succeeded, "check ship")
		testenv.Must(s.T, s.workflows.Remove(s.T.Context(), "w"))
	}
	simulate(t, "in a second workflow", "idempotency: {}", func(_ *testing.T, s *simulation) {
		runAndRemove(s)
		s.submit(order...)
		s.after(soon, model.Succeeded, "ship")
		s.wantLog("workflow.result_missing", "check")
	})
	simulate(t, "with a warning in the same workflow", "idempotency: {}", func(_ *testing.T, s *simulation) {
		s.work()
		s.submit(`pay ok "idempotencyKey":"order-7"`, `ship ok <pay "idempotencyKey":"order-7"`)
		s.after(soon, model.Succeeded, "pay")
		s.wantLog("key.shared", "ship")
	})
	simulate(t, "or fails if that does not fit", "idempotency: {}", func(t *testing.T, s *simulation) {
		runAndRemove(s)
		s.submit(order[0], order[1], "repay ok <check")
		status := s.after(soon, model.Failed, "")
		if !strings.Contains(status.Error, `cannot skip "refund"`) {
			t.Errorf("got %+v", status)
		}
	})
	simulate(t, "after its abandoned handler has succeeded", "idempotency: {}\n    handler_timeout: 1s", func(_ *testing.T, s *simulation) {
		s.reconfigure("base_delay: 10s", "base_delay: 2m")
		s.custom = func(ctx context.Context, run *workflow.Run) error {
			defer time.Sleep(time.Minute)
			return run.Skip(ctx, []string{"refund"})
		}
		s.work()
		s.submit(order...)
		s.after(3*time.Minute, model.Succeeded, "check ship")
	})
}

func TestBranchStaysSkippedWhicheverWritesAFailoverUndoes(t *testing.T) {
	for undone := range int64(8) {
		simulate(t, fmt.Sprint(undone, " calls"), "idempotency: {}", func(t *testing.T, s *simulation) {
			s.custom = func(ctx context.Context, run *workflow.Run) error {
				err := run.Skip(ctx, []string{"refund"})
				if !s.fixed.Swap(true) {
					s.undoNextCalls(undone)
				}
				return err
			}
			s.work()
			s.submit(`check custom "idempotencyKey":"order-7"`, "refund ok <check")
			sim.Advance(5 * time.Minute)
			s.wantStates(model.StepSucceeded, "check")
			s.wantStates(model.StepSkipped, "refund")
		})
	}
}

// undoNextCalls makes the store go back to its present data after some calls.
func (s *simulation) undoNextCalls(n int64) {
	restore := s.State.Backup()
	var calls atomic.Int64
	s.State.Intercept(func(_ context.Context, _ []state.Call, apply func() error) error {
		if calls.Add(1) == n+1 {
			restore()
		}
		return apply()
	})
}

var chargeAndShip = []string{`charge custom "idempotencyKey":"order-7"`, "ship ok <charge"}

// submitOriginal runs chargeAndShip under another id than w.
func (s *simulation) submitOriginal() {
	s.work()
	_, _, err := s.workflows.Submitter.Submit(s.T.Context(), workflow.Definition{ID: "original", Steps: s.steps(chargeAndShip...)})
	testenv.Must(s.T, err)
}

func TestDuplicateOfAStepThatAddedStepsFails(t *testing.T) {
	for name, isRemoved := range map[string]bool{"while the original is stored": false, "after its removal": true} {
		simulate(t, name, "idempotency: {}", func(t *testing.T, s *simulation) {
			// Only the attempt that fails adds the review.
			s.custom = func(ctx context.Context, run *workflow.Run) error {
				if s.fixed.Swap(true) {
					return nil
				}
				return errors.Join(run.Add(ctx, []workflow.Step{{Name: "review", Signal: &workflow.Wait{}}}), errInjected)
			}
			s.submitOriginal()
			s.ran(time.Minute, "charge charge")
			_, err := s.workflows.Signal(t.Context(), "original", "review", workflow.Signal{Reject: "fraud"})
			testenv.Must(t, err)
			if isRemoved {
				testenv.Must(t, s.workflows.Remove(t.Context(), "original"))
			}
			s.submit(chargeAndShip...)
			status := s.after(soon, model.Failed, "")
			if !strings.Contains(status.Error, "has added steps, which this step cannot repeat") {
				t.Errorf("got %+v", status)
			}
		})
	}
}

func TestDuplicateHasTheResultOfItsOriginal(t *testing.T) {
	wantResult := func(s *simulation) {
		if step := s.step("charge"); string(step.Result) != "42" {
			s.T.Errorf("got %+v", step)
		}
	}
	simulate(t, "in a second workflow", "idempotency: {}", func(_ *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, _ *workflow.Run) error { return consumer.SetResult(ctx, 42) }
		s.submitOriginal()
		s.ran(soon, "charge ship")
		s.submit(chargeAndShip...)
		s.after(soon, model.Succeeded, "ship")
		wantResult(s)
	})
	simulate(t, "and the steps of its own abandoned handler", "idempotency: {}\n    handler_timeout: 1s", func(_ *testing.T, s *simulation) {
		s.reconfigure("base_delay: 10s", "base_delay: 2m")
		s.custom = func(ctx context.Context, run *workflow.Run) error {
			defer time.Sleep(time.Minute)
			return errors.Join(run.Add(ctx, s.steps("review ok")), consumer.SetResult(ctx, 42))
		}
		s.work()
		s.submit(chargeAndShip...)
		s.after(3*time.Minute, model.Succeeded, "charge review ship")
		wantResult(s)
	})
}
