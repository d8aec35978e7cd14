package schedule

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Errors of the operations on schedules, for errors.Is. After any of them nothing has changed.
var (
	// ErrUnknown means that no schedule has the given name.
	ErrUnknown = errors.New("unknown schedule")
	// ErrExists means that a run-time schedule already has the name of a new one.
	ErrExists = errors.New("schedule exists")
	// ErrInConfig means that the name belongs to the config, whose schedules cannot be changed or deleted.
	ErrInConfig = errors.New("schedule is in the config")
)

// Source says where a schedule is defined.
type Source string

// The sources of schedules.
const (
	SourceConfig  Source = "config"  // the config file or consumer.WithSchedule
	SourceRuntime Source = "runtime" // the state store
)

// State says whether a schedule does its work.
type State string

// The states of schedules.
const (
	StateActive   State = "active"
	StatePaused   State = "paused"
	StateOverdue  State = "overdue"  // a tick is more than a minute late
	StateFailing  State = "failing"  // see Status.Error and Status.LastJobError
	StateShadowed State = "shadowed" // see Status.Shadowed
	StateUnknown  State = "unknown"  // the state store is down, or in the memory of another program
)

// Status describes a schedule for listings.
type Status struct {
	Name      string          `json:"name"`
	Cron      string          `json:"cron,omitempty"`
	Every     string          `json:"every,omitempty"`
	Timezone  string          `json:"timezone" doc:"UTC if the schedule sets none."`
	Process   string          `json:"process"`
	Type      string          `json:"type"`
	Payload   json.RawMessage `json:"payload"`
	NextRun   time.Time       `json:"next_run" doc:"In the past if the schedule is overdue. While paused, the tick that would follow a resume."`
	LastRun   *time.Time      `json:"last_run"` // the last published tick; nil if none is known
	LastJobID string          `json:"last_job_id,omitempty"`

	Meta   map[string]json.RawMessage `json:"meta,omitempty"`
	Missed Missed                     `json:"missed" enum:"latest,all,skip"`
	Source Source                     `json:"source" enum:"config,runtime" doc:"Only runtime schedules can be changed and deleted."`
	Paused bool                       `json:"paused"`
	// Shadowed marks a run-time schedule that does not run, because the config has one of the same name.
	Shadowed bool `json:"shadowed,omitempty" doc:"The config has a schedule of the same name, which runs instead. This one can only be deleted."`
	// Error says why the next tick cannot be published.
	Error string `json:"error,omitempty" doc:"Why the next tick cannot be published."`
	// LastJobError is the error of the schedule's latest dead job, unless one has succeeded since.
	LastJobError string `json:"last_job_error,omitempty" doc:"The error of the latest dead job, unless a job has succeeded since."`
	State        State  `json:"state" enum:"active,paused,overdue,failing,shadowed,unknown" doc:"paused: see paused, or ticks wait for a paused process. overdue: a tick is more than a minute late. failing: see error and last_job_error."`
	// Dropped is nil unless ticks were dropped within the last day. It does not affect State.
	Dropped *Dropped `json:"dropped,omitempty" doc:"Ticks that were never published, because they were over a minute late or their process was paused. Absent a day after the latest drop."`
}

// Dropped describes ticks that were over a minute late or whose process was paused, and that the policy for missed ticks
// left out. Drops that are less than a day apart add up. Ticks during the schedule's own pause do not count.
type Dropped struct {
	Ticks int64 `json:"ticks"`
	// AtLeast means that there were too many ticks to count them all.
	AtLeast bool `json:"at_least,omitempty" doc:"There were too many ticks to count them all."`
	// First and Last are the times at which the first and the last of them were due.
	First time.Time `json:"first" doc:"When the first of them was due."`
	Last  time.Time `json:"last" doc:"When the last of them was due."`
	// Cause says why the last of them was late.
	Cause string `json:"cause" doc:"Why the last of them was late."`
}

// Count returns the number in words, such as "3 ticks" or "at least 1000 ticks".
func (d Dropped) Count() string {
	switch {
	case d.AtLeast:
		return fmt.Sprintf("at least %d ticks", d.Ticks)
	case d.Ticks == 1:
		return "1 tick"
	}
	return fmt.Sprintf("%d ticks", d.Ticks)
}

// MaxPageSize is the largest Query.Limit.
const MaxPageSize = 1000

// Query selects schedules. Zero fields match all.
type Query struct {
	Process string
	Type    string
	// Text is a part of the name, in any case.
	Text   string
	Source Source
	Paused *bool
	// Limit defaults to 100 more than the config has.
	Limit int
	// Cursor is Next of the previous page.
	Cursor string
	// Where has conditions on the payload and meta, as in tracking.Query.
	Where string
}

// Page lists the schedules of the config in its order, then the run-time schedules, oldest first.
type Page struct {
	Schedules []Status
	// Next is empty on the last page.
	Next string
}
