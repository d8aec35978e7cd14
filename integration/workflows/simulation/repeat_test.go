package simulation

import (
	"context"
	"errors"
	"testing"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/tracking"
)

func TestAnIDThatAnotherDefinitionHasTakenIsAnError(t *testing.T) {
	simulate(t, "also after steps were added", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Add(ctx, s.steps("added ok")) }
		s.work()
		s.submit("a custom", "b ok", "c ok <a")
		s.after(soon, model.Succeeded, "a added b c")
		otherProcess := s.steps("a custom", "b ok", "c ok <a")
		otherProcess[1].Process = "q"
		for name, c := range map[string]struct {
			workflow.Definition
			isRepeat bool
		}{
			"the same":        {Definition: workflow.Definition{Steps: s.steps("a custom", "b ok", "c ok <a")}, isRepeat: true},
			"another order":   {Definition: workflow.Definition{Steps: s.steps("b ok", "c ok <a", "a custom")}, isRepeat: true},
			"another name":    {Definition: workflow.Definition{Name: "other", Steps: s.steps("a custom", "b ok", "c ok <a")}},
			"another type":    {Definition: workflow.Definition{Steps: s.steps("a custom", "b fail", "c ok <a")}},
			"another need":    {Definition: workflow.Definition{Steps: s.steps("a custom", "b ok", "c ok <b")}},
			"another process": {Definition: workflow.Definition{Steps: otherProcess}},
			"fewer steps":     {Definition: workflow.Definition{Steps: s.steps("a custom", "b ok")}},
			"more steps":      {Definition: workflow.Definition{Steps: s.steps("a custom", "b ok", "c ok <a", "added ok")}},
		} {
			c.ID = "w"
			_, created, err := s.workflows.Submitter.Submit(t.Context(), c.Definition)
			if created || (err == nil) != c.isRepeat || errors.Is(err, tracking.ErrWrongState) == c.isRepeat {
				t.Errorf("%s: created: %t, error: %v", name, created, err)
			}
		}
	})
}
