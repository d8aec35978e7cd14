package model

import (
	"encoding/json"
	"time"
)

// State is the state of a workflow.
type State string

// The states of a workflow. A retry makes a failed or cancelled one running again.
const (
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
)

// States returns all states of a workflow.
func States() []State { return []State{Running, Succeeded, Failed, Cancelled} }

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

// StepStates returns all states of a step.
func StepStates() []StepState {
	return []StepState{StepWaiting, StepAwaiting, StepQueued, StepRunning, StepSucceeded, StepFailed, StepSkipped, StepCancelled}
}

// Counts has the number of steps in each state.
type Counts struct {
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

// AddCount counts n steps in a state.
func AddCount(c *Counts, state StepState, n int) {
	c.Total += n
	switch state {
	case StepWaiting:
		c.Waiting += n
	case StepAwaiting:
		c.Awaiting += n
	case StepQueued:
		c.Queued += n
	case StepRunning:
		c.Running += n
	case StepSucceeded:
		c.Succeeded += n
	case StepFailed:
		c.Failed += n
	case StepSkipped:
		c.Skipped += n
	case StepCancelled:
		c.Cancelled += n
	}
}

// Status describes a workflow.
type Status struct {
	ID         string    `json:"id"`
	Name       string    `json:"name,omitempty"`
	State      State     `json:"state" enum:"running,succeeded,failed,cancelled"`
	Stopping   bool      `json:"stopping,omitempty" doc:"It is cancelled or has timed out, and waits for running steps and cleanup steps."`
	Error      string    `json:"error,omitempty" doc:"The cause of the failure. It is set while other steps still run."`
	FailedStep string    `json:"failed_step,omitempty" doc:"The step that the error comes from."`
	Counts     Counts    `json:"counts"`
	TraceID    string    `json:"trace_id,omitempty"`
	CreatedAt  time.Time `json:"created_at"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	ExpiresAt  time.Time `json:"expires_at" doc:"When a running workflow times out, or a finished one is deleted."`

	Stalled        string `json:"stalled,omitempty" doc:"Why no host can continue this running workflow."`
	StalledProcess string `json:"stalled_process,omitempty" doc:"The process that it is stalled on."`
}

// StepStatus describes a step.
type StepStatus struct {
	Name    string    `json:"name"`
	Process string    `json:"process"`
	Type    string    `json:"type"`
	JobID   string    `json:"job_id"`
	When    When      `json:"when" enum:"succeeded,always,failed,fallback,any,first"`
	State   StepState `json:"state" enum:"waiting,awaiting,queued,running,succeeded,failed,skipped,cancelled"`

	Needs     []string `json:"needs,omitempty" doc:"The first 20 steps that it needs."`
	NeedCount int      `json:"need_count,omitempty"`
	AddedBy   string   `json:"added_by,omitempty" doc:"The step that added it."`

	Attempt    int             `json:"attempt,omitempty" doc:"The last attempt that has ended."`
	Reason     string          `json:"reason,omitempty" doc:"Why it failed: a dead letter's reason, expired, discarded, cancelled, emptied, lost, not_published, signal_rejected or signal_timeout."`
	Error      string          `json:"error,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"`
	StartedAt  time.Time       `json:"started_at,omitzero" doc:"Of that attempt, or of the wait for a signal."`
	FinishedAt time.Time       `json:"finished_at,omitzero"`
	Handled    bool            `json:"handled,omitempty" doc:"It or a step that it added has failed, and a fallback or a first step takes its place."`

	Signal      bool      `json:"signal,omitempty" doc:"It waits for a signal, and has no process, type or job."`
	TimeoutAt   time.Time `json:"timeout_at,omitzero" doc:"When an awaiting step fails."`
	SignalledAt time.Time `json:"signalled_at,omitzero" doc:"When its signal or rejection came."`
	Sender      string    `json:"sender,omitempty" doc:"Who sent that."`
}

// Query selects workflows, newest first.
type Query struct {
	State    State  // "" = all
	Limit    int    // default 50, at most 1,000
	Cursor   string // Page.Next
	Stalled  bool   // selects only the running workflows that no host can continue
	Text     string // matches the id or name, ignoring case; a call reads 10,000 workflows, so a short page can have a Next
	Awaiting bool   // selects only the running workflows with a step that waits for its signal
	Where    string // conditions as in tracking.Query, which one step must meet; a call reads 1,000 workflows
}

// Page is one page of workflows.
type Page struct {
	Workflows []Status      `json:"workflows"`
	Totals    map[State]int `json:"totals" doc:"The stored workflows in each state."`
	Next      string        `json:"next,omitempty" doc:"The cursor of the next page."`
	Stalled   int           `json:"stalled" doc:"How many of the running workflows no host can continue."`
	Awaiting  int           `json:"awaiting" doc:"How many of the running workflows have a step that waits for its signal."`

	Unchecked int `json:"unchecked,omitempty" doc:"Workflows that are left out because the job of no step is stored, so where cannot be compared."`
}

// StepQuery selects the steps of a workflow. A step comes after those that it needs.
type StepQuery struct {
	Name          string // one step; an unknown name is an error
	NeededBy      string // the steps that this one needs, and those that they have added
	State         StepState
	Process, Type string
	Results       bool   // include the results
	Limit         int    // default 100, at most 1,000; a page with large results is shorter
	Cursor        string // StepPage.Next
}

// StepPage is one page of steps.
type StepPage struct {
	Steps []StepStatus `json:"steps"`
	Next  string       `json:"next,omitempty" doc:"The cursor of the next page."`
}

// Graph is a workflow for drawing. More than 8 steps of the same shape are one node.
type Graph struct {
	Nodes   []Node `json:"nodes"`
	Edges   []Edge `json:"edges"`
	Omitted int    `json:"omitted,omitempty" doc:"Steps that are left out, because a graph has at most 300 nodes."`
}

// Node is one step, or several that have the same process, type, condition and kind of needs.
type Node struct {
	ID      int    `json:"id"`
	Name    string `json:"name" doc:"Of its first step."`
	Process string `json:"process"`
	Type    string `json:"type"`
	When    When   `json:"when" enum:"succeeded,always,failed,fallback,any,first"`
	Counts  Counts `json:"counts"`
	Handled int    `json:"handled,omitempty" doc:"How many of its failed steps are handled."`
	Signal  bool   `json:"signal,omitempty" doc:"Its steps wait for signals."`
}

// Edge says that the steps of one node wait for those of another.
type Edge struct {
	From  int  `json:"from"`
	To    int  `json:"to"`
	Added bool `json:"added,omitempty" doc:"From added the steps of To while it ran."`
}

// The values of StepStatus.Reason for a signal step that has failed.
const (
	ReasonRejected = "signal_rejected"
	ReasonTimedOut = "signal_timeout"
)

// EndedBy names what has ended the wait of a signal step.
type EndedBy string

// The ends of a wait. The timeout is that of the step or of its workflow.
const (
	EndedBySignal       EndedBy = "signal"
	EndedByRejection    EndedBy = "rejection"
	EndedByTimeout      EndedBy = "timeout"
	EndedByCancellation EndedBy = "cancellation"
	EndedBySkip         EndedBy = "skip"
)
