package consumer

import (
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// WorkflowStatus describes a workflow.
type WorkflowStatus struct {
	ID    string        `json:"id"`
	Name  string        `json:"name,omitempty"`
	State WorkflowState `json:"state"`
	// It is cancelled or has timed out, and waits for running steps and cleanup steps.
	Stopping bool `json:"stopping,omitempty"`
	// The cause of the failure. It is set while other steps still run.
	Error string `json:"error,omitempty"`
	// The step that the error comes from.
	FailedStep string     `json:"failed_step,omitempty"`
	Counts     StepCounts `json:"counts"`
	TraceID    string     `json:"trace_id,omitempty"`
	CreatedAt  time.Time  `json:"created_at"`
	FinishedAt time.Time  `json:"finished_at,omitzero"`
	// When a running workflow times out, or a finished one is deleted.
	ExpiresAt time.Time `json:"expires_at"`

	// Why no host can continue this running workflow.
	Stalled string `json:"stalled,omitempty"`
	// The process that it is stalled on.
	StalledProcess string `json:"stalled_process,omitempty"`
}

func workflowStatusOf(in model.Status) WorkflowStatus {
	return WorkflowStatus{
		ID: in.ID, Name: in.Name, State: WorkflowState(in.State), Stopping: in.Stopping, Error: in.Error, FailedStep: in.FailedStep,
		Counts: StepCounts(in.Counts), TraceID: in.TraceID, CreatedAt: in.CreatedAt, FinishedAt: in.FinishedAt,
		ExpiresAt: in.ExpiresAt, Stalled: in.Stalled, StalledProcess: in.StalledProcess,
	}
}

// WorkflowState is the state of a workflow.
type WorkflowState string

// The states of a workflow.
const (
	WorkflowRunning   WorkflowState = "running"
	WorkflowSucceeded WorkflowState = "succeeded"
	WorkflowFailed    WorkflowState = "failed"
	WorkflowCancelled WorkflowState = "cancelled"
)

// WorkflowQuery selects workflows for [Client.Workflows].
type WorkflowQuery struct {
	State WorkflowState // "" = all
	Limit int           // default 50, at most 1,000
	// Cursor is Next of the previous page.
	Cursor   string
	Stalled  bool   // selects only the running workflows that no host can continue
	Text     string // matches the id or name, ignoring case; a call reads 10,000 workflows, so a short page can have a Next
	Awaiting bool   // selects only the running workflows with a step that waits for its signal
	Where    string // conditions as in tracking.Query, which one step must meet; a call reads 1,000 workflows
}

func internalWorkflowQuery(in WorkflowQuery) model.Query {
	return model.Query{
		State: model.State(in.State), Limit: in.Limit, Cursor: in.Cursor, Stalled: in.Stalled, Text: in.Text, Awaiting: in.Awaiting,
		Where: in.Where,
	}
}

// WorkflowPage is one page of [Client.Workflows].
type WorkflowPage struct {
	Workflows []WorkflowStatus `json:"workflows"`
	// The stored workflows in each state.
	Totals map[WorkflowState]int `json:"totals"`
	// The cursor of the next page.
	Next string `json:"next,omitempty"`
	// How many of the running workflows no host can continue.
	Stalled int `json:"stalled"`
	// How many of the running workflows have a step that waits for its signal.
	Awaiting int `json:"awaiting"`

	// Workflows that are left out because the job of no step is stored, so Where cannot be compared.
	Unchecked int `json:"unchecked,omitempty"`
}

func workflowPageOf(in model.Page) WorkflowPage {
	var totals map[WorkflowState]int
	if in.Totals != nil {
		totals = make(map[WorkflowState]int, len(in.Totals))
	}
	for state, n := range in.Totals {
		totals[WorkflowState(state)] = n
	}
	return WorkflowPage{
		Workflows: convertAll(in.Workflows, workflowStatusOf), Totals: totals, Next: in.Next, Stalled: in.Stalled,
		Awaiting: in.Awaiting, Unchecked: in.Unchecked,
	}
}

// StepStatus describes a step of a workflow.
type StepStatus struct {
	Name    string `json:"name"`
	Process string `json:"process"`
	Type    string `json:"type"`
	JobID   string `json:"job_id"`
	// It is "succeeded" for a step without a condition.
	When  When      `json:"when"`
	State StepState `json:"state"`

	// The first 20 steps that it needs.
	Needs     []string `json:"needs,omitempty"`
	NeedCount int      `json:"need_count,omitempty"`
	// The step that added it.
	AddedBy string `json:"added_by,omitempty"`

	// The last attempt that has ended.
	Attempt int `json:"attempt,omitempty"`
	// Why it failed: a dead letter's reason, expired, discarded, cancelled, emptied, lost, not_published, signal_rejected or
	// signal_timeout.
	Reason string          `json:"reason,omitempty"`
	Error  string          `json:"error,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	// Of that attempt, or of the wait for a signal.
	StartedAt  time.Time `json:"started_at,omitzero"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	// It or a step that it added has failed, and a fallback or a first step takes its place.
	Handled bool `json:"handled,omitempty"`

	// It waits for a signal, and has no process, type or job.
	Signal bool `json:"signal,omitempty"`
	// When an awaiting step fails.
	TimeoutAt time.Time `json:"timeout_at,omitzero"`
	// When its signal or rejection came.
	SignalledAt time.Time `json:"signalled_at,omitzero"`
	// Who sent that.
	Sender string `json:"sender,omitempty"`
}

func stepStatusOf(in model.StepStatus) StepStatus {
	return StepStatus{
		Name: in.Name, Process: in.Process, Type: in.Type, JobID: in.JobID, When: When(in.When), State: StepState(in.State),
		Needs: in.Needs, NeedCount: in.NeedCount, AddedBy: in.AddedBy, Attempt: in.Attempt, Reason: in.Reason, Error: in.Error,
		Result: in.Result, StartedAt: in.StartedAt, FinishedAt: in.FinishedAt, Handled: in.Handled, Signal: in.Signal,
		TimeoutAt: in.TimeoutAt, SignalledAt: in.SignalledAt, Sender: in.Sender,
	}
}

// StepState is the state of a step.
type StepState string

// The states of a step.
const (
	StepWaiting   StepState = "waiting"  // a step that it needs is not complete
	StepAwaiting  StepState = "awaiting" // a signal step waits for its signal
	StepQueued    StepState = "queued"   // its job is ready, is delayed or waits for a retry
	StepRunning   StepState = "running"
	StepSucceeded StepState = "succeeded"
	StepFailed    StepState = "failed"
	StepSkipped   StepState = "skipped"
	StepCancelled StepState = "cancelled"
)

// StepCounts has the number of steps in each state.
type StepCounts struct {
	Total     int `json:"total"`
	Waiting   int `json:"waiting"`
	Queued    int `json:"queued"`
	Running   int `json:"running"`
	Succeeded int `json:"succeeded"`
	Failed    int `json:"failed"`
	Skipped   int `json:"skipped"`
	Cancelled int `json:"cancelled"`
	Awaiting  int `json:"awaiting"`
}

// StepQuery selects steps for [Client.WorkflowSteps].
type StepQuery struct {
	Name          string // one step; an unknown name is an error
	NeededBy      string // the steps that this one needs, and those that they have added
	State         StepState
	Process, Type string
	Results       bool   // include the results
	Limit         int    // default 100, at most 1,000; a page with large results is shorter
	Cursor        string // StepPage.Next
}

func internalStepQuery(in StepQuery) model.StepQuery {
	return model.StepQuery{
		Name: in.Name, NeededBy: in.NeededBy, State: model.StepState(in.State), Process: in.Process, Type: in.Type,
		Results: in.Results, Limit: in.Limit, Cursor: in.Cursor,
	}
}

// StepPage is one page of [Client.WorkflowSteps].
type StepPage struct {
	Steps []StepStatus `json:"steps"`
	// The cursor of the next page.
	Next string `json:"next,omitempty"`
}
