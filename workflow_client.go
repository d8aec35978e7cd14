package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Workflow describes a workflow. An unknown id is tracking.ErrNotFound.
func (c *Client) Workflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return onWorkflows(withoutTx(c), func(w *workflow.Workflows) (WorkflowStatus, error) {
		found, err := w.Read.Get(ctx, id)
		return workflowStatusOf(found), err
	})
}

// WaitWorkflow returns when a workflow has ended or ctx has. A failed workflow is not an error:
// check the status.
func (c *Client) WaitWorkflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return waitOnService(ctx, c, func(ctx context.Context, service *wiring.Service) (WorkflowStatus, error) {
		workflows, err := service.Workflows.Ready()
		if err != nil {
			return WorkflowStatus{}, err
		}
		ended, err := workflows.Read.Wait(ctx, id)
		return workflowStatusOf(ended), err
	})
}

// Workflows returns a page of the stored workflows, newest first.
func (c *Client) Workflows(ctx context.Context, query WorkflowQuery) (WorkflowPage, error) {
	return onWorkflows(withoutTx(c), func(w *workflow.Workflows) (WorkflowPage, error) {
		page, err := w.Read.List(ctx, internalWorkflowQuery(query))
		return workflowPageOf(page), err
	})
}

// WorkflowSteps returns a page of a workflow's steps.
func (c *Client) WorkflowSteps(ctx context.Context, id string, query StepQuery) (StepPage, error) {
	return onWorkflows(withoutTx(c), func(w *workflow.Workflows) (StepPage, error) {
		page, err := w.Read.Steps(ctx, id, internalStepQuery(query))
		return StepPage{Steps: convertAll(page.Steps, stepStatusOf), Next: page.Next}, err
	})
}

// CancelWorkflow cancels a workflow's queued steps and the contexts of its running handlers. Steps
// with [WhenAlways] or [WhenFailed] then run.
func (c *Client) CancelWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w workflowControl) error { return w.Cancel(ctx, id, false) })
}

// ForceCancelWorkflow cancels all unfinished steps, and does not wait for running handlers.
func (c *Client) ForceCancelWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w workflowControl) error { return w.Cancel(ctx, id, true) })
}

// RetryWorkflow publishes the failed, cancelled and stalled steps again. Steps that have succeeded are not
// repeated, and neither are those whose place a fallback has taken. A workflow with nothing to retry is tracking.ErrWrongState.
func (c *Client) RetryWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w workflowControl) error { return w.RetryWith(ctx, id, workflow.RetryOptions{}) })
}

// WorkflowRetryOptions change what [Client.RetryWorkflowWith] does.
type WorkflowRetryOptions struct {
	// RepeatCleanup lets the always and failed steps that have run after a failure run again.
	RepeatCleanup bool `json:"repeat_cleanup,omitempty"`
	// Process is the new name of OldProcess. Its unfinished steps are published there.
	Process string `json:"process,omitempty"`
	// OldProcess defaults to the process that the workflow is stalled on.
	OldProcess string `json:"old_process,omitempty"`
	// KeepCheckpoint lets the steps continue from the checkpoints in their records or dead letters.
	KeepCheckpoint bool `json:"keep_checkpoint,omitempty"`
}

// RetryWorkflowWith is [Client.RetryWorkflow] that can repeat cleanup steps, keep checkpoints, or continue under a
// new process name.
func (c *Client) RetryWorkflowWith(ctx context.Context, id string, opts WorkflowRetryOptions) error {
	return changeWorkflow(c, func(w workflowControl) error { return w.RetryWith(ctx, id, workflow.RetryOptions(opts)) })
}

// RemoveWorkflow deletes a workflow with its results, and removes the jobs of its steps.
// One that is running is tracking.ErrWrongState.
func (c *Client) RemoveWorkflow(ctx context.Context, id string) error {
	_, err := onService(c, func(service *wiring.Service) (host.ErasureReport, error) {
		w, err := service.Workflows.Ready()
		if err != nil {
			return host.ErasureReport{}, err
		}
		return manage.EraseWith(ctx, service.ForManage(), "", false, func(e *host.Erasure) error { return w.EraseOne(ctx, e, id) })
	})
	return err
}

// workflowControl keeps the feature's types out of the methods that users' packages inline.
type workflowControl interface {
	Cancel(ctx context.Context, id string, force bool) error
	RetryWith(ctx context.Context, id string, options workflow.RetryOptions) error
	Signal(ctx context.Context, id, step string, signal workflow.Signal) (workflow.Receipt, error)
}

func changeWorkflow(c *Client, operation func(workflowControl) error) error {
	_, err := onWorkflows(c, func(w *workflow.Workflows) (struct{}, error) { return struct{}{}, operation(w) })
	return err
}

func onWorkflows[T any](c *Client, operation func(*workflow.Workflows) (T, error)) (result T, err error) {
	return onService(c, func(service *wiring.Service) (T, error) {
		workflows, err := service.Workflows.Ready()
		if err != nil {
			return result, err
		}
		return operation(workflows)
	})
}
