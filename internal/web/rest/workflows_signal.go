package rest

import (
	"context"
	"encoding/json"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/workflow"
)

// maxSignalBytes has room for the largest result and the other members.
const maxSignalBytes = workflow.MaxResultSize + 16<<10

type signalInput struct {
	WorkflowPath
	Body workflowSignal
}

type workflowSignal struct {
	Step   string          `json:"step" minLength:"1" doc:"The name of a signal step."`
	Result json.RawMessage `json:"result,omitempty" doc:"The result of the step."`
	Reject *string         `json:"reject,omitempty" minLength:"1" nullable:"false" doc:"Fail the step with this reason instead."`
	Sender string          `json:"sender,omitempty" maxLength:"100" doc:"The person on whose behalf the caller sends it. The step shows both."`
}

func addWorkflowSignals(a *API) {
	op := untimed(operation("POST /workflows/{id}/signal", "signal-workflow-step", "Approve or reject a step that waits for a signal"))
	op.MaxBodyBytes = maxSignalBytes
	onWorkflows(a, op, signalStep)
}

func signalStep(ctx context.Context, w *workflow.Workflows, in *signalInput) (workflow.Receipt, error) {
	signal := workflow.Signal{Result: in.Body.Result, Sender: audit.From(ctx).Caller().Name()}
	if in.Body.Reject != nil {
		signal.Reject = *in.Body.Reject
	}
	// Nothing verifies the name in the body, so it never stands alone.
	if in.Body.Sender != "" {
		signal.Sender = in.Body.Sender + " via " + signal.Sender
	}
	receipt, err := w.Signal(ctx, in.ID, in.Body.Step, signal)
	if receipt.Repeated {
		audit.From(ctx).Count(0)
	}
	return receipt, err
}
