package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/workflow"
)

// WorkflowStatus describes a workflow.
type WorkflowStatus = workflow.Status

// WorkflowState is the state of a workflow.
type WorkflowState = workflow.State

// The states of a workflow.
const (
	WorkflowRunning   = workflow.Running
	WorkflowSucceeded = workflow.Succeeded
	WorkflowFailed    = workflow.Failed
	WorkflowCancelled = workflow.Cancelled
)

// WorkflowQuery selects workflows for [Client.Workflows].
type WorkflowQuery = workflow.Query

// WorkflowPage is one page of [Client.Workflows].
type WorkflowPage = workflow.Page

// StepStatus describes a step of a workflow.
type StepStatus = workflow.StepStatus

// StepState is the state of a step.
type StepState = workflow.StepState

// The states of a step.
const (
	StepWaiting   = workflow.StepWaiting
	StepQueued    = workflow.StepQueued
	StepRunning   = workflow.StepRunning
	StepSucceeded = workflow.StepSucceeded
	StepFailed    = workflow.StepFailed
	StepSkipped   = workflow.StepSkipped
	StepCancelled = workflow.StepCancelled
)

// StepCounts has the number of steps in each state.
type StepCounts = workflow.Counts

// StepQuery selects steps for [Client.WorkflowSteps].
type StepQuery = workflow.StepQuery

// StepPage is one page of [Client.WorkflowSteps].
type StepPage = workflow.StepPage

// Workflow describes a workflow. An unknown id is tracking.ErrNotFound.
func (c *Client) Workflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (WorkflowStatus, error) { return w.Get(ctx, id) })
}

// WaitWorkflow returns when a workflow has ended or ctx has. A failed workflow is not an error:
// check the status.
func (c *Client) WaitWorkflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (WorkflowStatus, error) { return w.Wait(ctx, id) })
}

// Workflows returns a page of the stored workflows, newest first.
func (c *Client) Workflows(ctx context.Context, query WorkflowQuery) (WorkflowPage, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (WorkflowPage, error) { return w.List(ctx, query) })
}

// WorkflowSteps returns a page of a workflow's steps.
func (c *Client) WorkflowSteps(ctx context.Context, id string, query StepQuery) (StepPage, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (StepPage, error) { return w.Steps(ctx, id, query) })
}

// CancelWorkflow cancels a workflow's queued steps and the contexts of its running handlers. Steps
// with [WhenAlways] or [WhenFailed] then run.
func (c *Client) CancelWorkflow(ctx context.Context, id string) error {
	return c.changeWorkflow(func(w *workflow.Workflows) error { return w.Cancel(ctx, id, false) })
}

// ForceCancelWorkflow cancels all unfinished steps, and does not wait for running handlers.
func (c *Client) ForceCancelWorkflow(ctx context.Context, id string) error {
	return c.changeWorkflow(func(w *workflow.Workflows) error { return w.Cancel(ctx, id, true) })
}

// RetryWorkflow publishes the failed, cancelled and stalled steps again. Steps that have succeeded are not
// repeated. A workflow with nothing to retry is tracking.ErrWrongState.
func (c *Client) RetryWorkflow(ctx context.Context, id string) error {
	return c.changeWorkflow(func(w *workflow.Workflows) error { return w.Retry(ctx, id) })
}

// WorkflowRetryOptions change what [Client.RetryWorkflowWith] does.
type WorkflowRetryOptions = workflow.RetryOptions

// RetryWorkflowWith is [Client.RetryWorkflow] that can repeat cleanup steps, or continue under a
// new process name.
func (c *Client) RetryWorkflowWith(ctx context.Context, id string, opts WorkflowRetryOptions) error {
	return c.changeWorkflow(func(w *workflow.Workflows) error { return w.RetryWith(ctx, id, opts) })
}

// RemoveWorkflow deletes a workflow with its results. One that is running is tracking.ErrWrongState.
func (c *Client) RemoveWorkflow(ctx context.Context, id string) error {
	return c.changeWorkflow(func(w *workflow.Workflows) error { return w.Remove(ctx, id) })
}

func (c *Client) changeWorkflow(operation func(*workflow.Workflows) error) error {
	_, err := onWorkflows(c, func(w *workflow.Workflows) (struct{}, error) { return struct{}{}, operation(w) })
	return err
}

func onWorkflows[T any](c *Client, operation func(*workflow.Workflows) (T, error)) (result T, err error) {
	service, err := c.service()
	if err != nil {
		return result, err
	}
	workflows, err := workflow.Of(service)
	if err != nil {
		return result, err
	}
	return operation(workflows)
}
