package tracking

import (
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// State is a job's position in its life cycle.
type State string

// The states of a job. The package comment lists the transitions.
const (
	StateInactive  = State(jobrecord.StateInactive)  // waiting for a worker
	StateDelayed   = State(jobrecord.StateDelayed)   // the job is not due yet
	StateActive    = State(jobrecord.StateActive)    // a handler is running
	StateFailed    = State(jobrecord.StateFailed)    // the last attempt failed; the retry is not due yet
	StateComplete  = State(jobrecord.StateComplete)  // succeeded
	StateDead      = State(jobrecord.StateDead)      // failed for good and became a dead letter
	StateDiscarded = State(jobrecord.StateDiscarded) // cancelled, expired or discarded by its handler
)

// States lists all states in life-cycle order.
func States() []State {
	return []State{StateInactive, StateDelayed, StateActive, StateFailed, StateComplete, StateDead, StateDiscarded}
}

// Label returns the word that the dashboard, the command line and errors use for s: ready, delayed,
// running, retrying, completed, dead or discarded.
func (s State) Label() string {
	switch s {
	case StateInactive:
		return "ready"
	case StateActive:
		return "running"
	case StateFailed:
		return "retrying"
	case StateComplete:
		return "completed"
	}
	return string(s)
}

// Finished reports whether s is complete, dead or discarded.
func (s State) Finished() bool { return jobrecord.State(s).Finished() }

// Job is the tracked state of one job.
type Job struct {
	ID       string        `json:"id"`
	Seq      int64         `json:"seq"` // numeric id, in order of recording; may have gaps
	Process  string        `json:"process"`
	Type     string        `json:"type"`
	State    State         `json:"state"`
	Priority core.Priority `json:"priority"`

	// Payload is nil if payloads are not stored or this one is too large.
	Payload json.RawMessage `json:"payload,omitempty"`
	Meta    json.RawMessage `json:"meta,omitempty"`
	// Origin describes the message of another program that the job came from. It is set only if the payload is stored.
	Origin json.RawMessage `json:"origin,omitempty"`
	// Checkpoint is where an unfinished or failed job continues. It is set only if the payload is stored.
	Checkpoint json.RawMessage `json:"checkpoint,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"`
	Progress   JobProgress     `json:"progress"`

	Attempt     int       `json:"attempt"`      // number of the latest attempt; 0 before the first
	MaxAttempts int       `json:"max_attempts"` // 0 until known
	Attempts    []Attempt `json:"attempts"`     // the last 25 runs, oldest first
	Error       string    `json:"error,omitempty"`
	Reason      string    `json:"reason,omitempty"`    // why it waits, is dead or discarded, or is complete without a run or result
	Cancelled   bool      `json:"cancelled,omitempty"` // cancellation was requested

	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	// RunAt is the end of the job's latest delay.
	RunAt      time.Time `json:"run_at,omitzero"`
	StartedAt  time.Time `json:"started_at,omitzero"`
	FailedAt   time.Time `json:"failed_at,omitzero"`
	FinishedAt time.Time `json:"finished_at,omitzero"`

	// Address is the broker and queue at which the job was last seen, or "" if that is unknown. Its form may change.
	Address string `json:"-"`
}

// BlocksKey reports whether the later jobs of its ordering key wait for the job's next run.
func (j Job) BlocksKey() bool { return jobrecord.BlocksKey(j.Reason) }

// JobProgress is the latest progress report of a job.
type JobProgress struct {
	Done    int64           `json:"done"`
	Total   int64           `json:"total"`
	Percent int             `json:"percent"` // 0 to 100
	Data    json.RawMessage `json:"data,omitempty"`
}

// Attempt is one run of a job's handler.
type Attempt struct {
	Number     int          `json:"number"`
	Worker     string       `json:"worker"` // host:pid
	StartedAt  time.Time    `json:"started_at"`
	FinishedAt time.Time    `json:"finished_at,omitzero"`
	Outcome    core.Outcome `json:"outcome,omitempty"` // empty while it runs
	Error      string       `json:"error,omitempty"`
}

// Duration is the run time of a finished attempt, and 0 for a running one.
func (a Attempt) Duration() time.Duration { return max(a.FinishedAt.Sub(a.StartedAt), 0) }

// LogLine is one line of a job's log.
type LogLine struct {
	Time    time.Time `json:"time"`
	Attempt int       `json:"attempt"`
	Text    string    `json:"text"`
}
