package simulation

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow"
)

func TestStepThatIsDoneBeforeMakesTheSameChoice(t *testing.T) {
	order := []string{`check custom "idempotencyKey":"order-7"`, "ship ok <check", "refund ok <check"}
	runAndRemove := func(s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Skip(ctx, []string{"refund"}) }
		s.work()
		s.submit(order...)
		s.after(soon, workflow.Succeeded, "check ship")
		must(s.T, s.workflows.Remove(s.T.Context(), "w"))
	}
	simulate(t, "in a second workflow", "idempotency: {}", func(_ *testing.T, s *simulation) {
		runAndRemove(s)
		s.submit(order...)
		s.after(soon, workflow.Succeeded, "ship")
	})
	simulate(t, "or fails if that does not fit", "idempotency: {}", func(t *testing.T, s *simulation) {
		runAndRemove(s)
		s.submit(order[0], order[1], "repay ok <check")
		status := s.after(soon, workflow.Failed, "")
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
		s.after(3*time.Minute, workflow.Succeeded, "check ship")
	})
}
