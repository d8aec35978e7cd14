package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WorkflowStatus describes a workflow.
//
// Its fields are:
//
//	ID             string
//	Name           string
//	State          WorkflowState // One of running, succeeded, failed, cancelled.
//	Stopping       bool          // It is cancelled or has timed out, and waits for running steps and cleanup steps.
//	Error          string        // The cause of the failure. It is set while other steps still run.
//	FailedStep     string        // The step that the error comes from.
//	Counts         StepCounts
//	TraceID        string
//	CreatedAt      time.Time
//	FinishedAt     time.Time
//	ExpiresAt      time.Time // When a running workflow times out, or a finished one is deleted.
//	Stalled        string    // Why no host can continue this running workflow.
//	StalledProcess string    // The process that it is stalled on.
type WorkflowStatus = model.Status

// WorkflowState is the state of a workflow.
type WorkflowState = model.State

// The states of a workflow.
const (
	WorkflowRunning   = model.Running
	WorkflowSucceeded = model.Succeeded
	WorkflowFailed    = model.Failed
	WorkflowCancelled = model.Cancelled
)

// WorkflowQuery selects workflows for [Client.Workflows].
//
// Its fields are:
//
//	State    WorkflowState // "" = all
//	Limit    int           // default 50, at most 1,000
//	Cursor   string        // Page.Next
//	Stalled  bool          // selects only the running workflows that no host can continue
//	Text     string        // matches the id or name, ignoring case; a call reads 10,000 workflows, so a short page can have a Next
//	Awaiting bool          // selects only the running workflows with a step that waits for its signal
//	Where    string        // conditions as in tracking.Query, which one step must meet; a call reads 1,000 workflows
type WorkflowQuery = model.Query

// WorkflowPage is one page of [Client.Workflows].
//
// Its fields are:
//
//	Workflows []WorkflowStatus
//	Totals    map[WorkflowState]int // The stored workflows in each state.
//	Next      string                // The cursor of the next page.
//	Stalled   int                   // How many of the running workflows no host can continue.
//	Awaiting  int                   // How many of the running workflows have a step that waits for its signal.
//	Unchecked int                   // Workflows that are left out because the job of no step is stored, so where cannot be compared.
type WorkflowPage = model.Page

// StepStatus describes a step of a workflow.
//
// Its fields are:
//
//	Name        string
//	Process     string
//	Type        string
//	JobID       string
//	When        When      // One of succeeded, always, failed, fallback, any, first.
//	State       StepState // One of waiting, awaiting, queued, running, succeeded, failed, skipped, cancelled.
//	Needs       []string  // The first 20 steps that it needs.
//	NeedCount   int
//	AddedBy     string // The step that added it.
//	Attempt     int    // The last attempt that has ended.
//	Reason      string // Why it failed: a dead letter's reason, expired, discarded, cancelled, emptied, lost, not_published, signal_rejected or signal_timeout.
//	Error       string
//	Result      json.RawMessage
//	StartedAt   time.Time // Of that attempt, or of the wait for a signal.
//	FinishedAt  time.Time
//	Handled     bool      // It or a step that it added has failed, and a fallback or a first step takes its place.
//	Signal      bool      // It waits for a signal, and has no process, type or job.
//	TimeoutAt   time.Time // When an awaiting step fails.
//	SignalledAt time.Time // When its signal or rejection came.
//	Sender      string    // Who sent that.
type StepStatus = model.StepStatus

// StepState is the state of a step.
type StepState = model.StepState

// The states of a step.
const (
	StepWaiting   = model.StepWaiting
	StepAwaiting  = model.StepAwaiting
	StepQueued    = model.StepQueued
	StepRunning   = model.StepRunning
	StepSucceeded = model.StepSucceeded
	StepFailed    = model.StepFailed
	StepSkipped   = model.StepSkipped
	StepCancelled = model.StepCancelled
)

// StepCounts has the number of steps in each state.
//
// Its fields are:
//
//	Total     int
//	Waiting   int
//	Queued    int
//	Running   int
//	Succeeded int
//	Failed    int
//	Skipped   int
//	Cancelled int
//	Awaiting  int
type StepCounts = model.Counts

// StepQuery selects steps for [Client.WorkflowSteps].
//
// Its fields are:
//
//	Name     string // one step; an unknown name is an error
//	NeededBy string // the steps that this one needs, and those that they have added
//	State    StepState
//	Process  string
//	Type     string
//	Results  bool   // include the results
//	Limit    int    // default 100, at most 1,000; a page with large results is shorter
//	Cursor   string // StepPage.Next
type StepQuery = model.StepQuery

// StepPage is one page of [Client.WorkflowSteps].
//
// Its fields are:
//
//	Steps []StepStatus
//	Next  string // The cursor of the next page.
type StepPage = model.StepPage

// Workflow describes a workflow. An unknown id is tracking.ErrNotFound.
func (c *Client) Workflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (WorkflowStatus, error) { return w.Read.Get(ctx, id) })
}

// WaitWorkflow returns when a workflow has ended or ctx has. A failed workflow is not an error:
// check the status.
func (c *Client) WaitWorkflow(ctx context.Context, id string) (WorkflowStatus, error) {
	return waitOnService(ctx, c, func(ctx context.Context, service *wiring.Service) (WorkflowStatus, error) {
		workflows, err := service.Workflows.Ready()
		if err != nil {
			return WorkflowStatus{}, err
		}
		return workflows.Read.Wait(ctx, id)
	})
}

// Workflows returns a page of the stored workflows, newest first.
func (c *Client) Workflows(ctx context.Context, query WorkflowQuery) (WorkflowPage, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (WorkflowPage, error) { return w.Read.List(ctx, query) })
}

// WorkflowSteps returns a page of a workflow's steps.
func (c *Client) WorkflowSteps(ctx context.Context, id string, query StepQuery) (StepPage, error) {
	return onWorkflows(c, func(w *workflow.Workflows) (StepPage, error) { return w.Read.Steps(ctx, id, query) })
}

// CancelWorkflow cancels a workflow's queued steps and the contexts of its running handlers. Steps
// with [WhenAlways] or [WhenFailed] then run.
//
//go:noinline
func (c *Client) CancelWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w *workflow.Workflows) error { return w.Cancel(ctx, id, false) })
}

// ForceCancelWorkflow cancels all unfinished steps, and does not wait for running handlers.
//
//go:noinline
func (c *Client) ForceCancelWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w *workflow.Workflows) error { return w.Cancel(ctx, id, true) })
}

// RetryWorkflow publishes the failed, cancelled and stalled steps again. Steps that have succeeded are not
// repeated, and neither are those whose place a fallback has taken. A workflow with nothing to retry is tracking.ErrWrongState.
//
//go:noinline
func (c *Client) RetryWorkflow(ctx context.Context, id string) error {
	return changeWorkflow(c, func(w *workflow.Workflows) error { return w.Retry(ctx, id) })
}

// WorkflowRetryOptions change what [Client.RetryWorkflowWith] does.
//
// Its fields are:
//
//	RepeatCleanup  bool   // RepeatCleanup lets the always and failed steps that have run after a failure run again.
//	Process        string // Process is the new name of OldProcess. Its unfinished steps are published there.
//	OldProcess     string // OldProcess defaults to the process that the workflow is stalled on.
//	KeepCheckpoint bool   // KeepCheckpoint lets the steps continue from the checkpoints in their records or dead letters.
type WorkflowRetryOptions = workflow.RetryOptions

// RetryWorkflowWith is [Client.RetryWorkflow] that can repeat cleanup steps, keep checkpoints, or continue under a
// new process name.
//
//go:noinline
func (c *Client) RetryWorkflowWith(ctx context.Context, id string, opts WorkflowRetryOptions) error {
	return changeWorkflow(c, func(w *workflow.Workflows) error { return w.RetryWith(ctx, id, opts) })
}

// RemoveWorkflow deletes a workflow with its results, and removes the jobs of its steps.
// One that is running is tracking.ErrWrongState.
//
//go:noinline
func (c *Client) RemoveWorkflow(ctx context.Context, id string) error {
	return useService(c, func(service *wiring.Service) error {
		w, err := service.Workflows.Ready()
		if err == nil {
			_, err = manage.EraseWith(ctx, service, "", false, func(e *host.Erasure) error { return w.EraseOne(ctx, e, id) })
		}
		return err
	})
}

func changeWorkflow(c *Client, operation func(*workflow.Workflows) error) error {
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
