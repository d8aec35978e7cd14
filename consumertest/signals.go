package consumertest

import (
	"cmp"
	"context"
	"fmt"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Signals has the signals for the signal steps of a workflow, by name.
type Signals map[string]consumer.Signal

// RunWorkflowWithSignals is [RunWorkflow] that gives each signal step its signal when its wait begins.
// A step without one times out at once, and fails the test if it has no timeout.
func RunWorkflowWithSignals(t testing.TB, register func(*consumer.Worker), workflow consumer.Workflow, signals Signals, options ...consumer.Option) *WorkflowResult {
	t.Helper()
	result := runWorkflow(t, register, workflow, signals, options)
	for name := range signals {
		if !result.Steps[name].Signal {
			t.Errorf("consumertest: there is a signal for %q, but no signal step has that name; the workflow has %s", name, result)
		}
	}
	return result
}

// answerUntilEnd returns the final status of a workflow, and ends the waits of its steps on the way.
func (s Signals) answerUntilEnd(ctx context.Context, client *consumer.Client, id string) (consumer.WorkflowStatus, error) {
	service, err := wiring.ServiceOf(client)
	if err != nil {
		return consumer.WorkflowStatus{}, err
	}
	workflows, err := service.Workflows.Ready()
	if err != nil {
		return consumer.WorkflowStatus{}, err
	}
	watched, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	_, err = workflows.Read.Watch(watched, id, func(status model.Status) {
		if status.Counts.Awaiting == 0 {
			return
		}
		err := s.answer(ctx, client, workflows, id)
		if err != nil {
			stop(err)
		}
	})
	if watched.Err() != nil {
		err = context.Cause(watched)
	}
	status, readErr := client.Workflow(context.WithoutCancel(ctx), id)
	return status, cmp.Or(err, readErr)
}

func (s Signals) answer(ctx context.Context, client *consumer.Client, workflows *workflow.Workflows, id string) error {
	page, err := workflows.Read.Steps(ctx, id, model.StepQuery{State: model.StepAwaiting})
	if err != nil {
		return err
	}
	for _, step := range page.Steps {
		signal, exists := s[step.Name]
		switch {
		case exists:
			err = client.SignalWorkflow(ctx, id, step.Name, signal)
		case step.TimeoutAt.IsZero():
			err = fmt.Errorf("step %q waits for a signal and has no timeout: give it one with RunWorkflowWithSignals", step.Name)
		default:
			err = workflows.TimeOut(ctx, id, step.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
