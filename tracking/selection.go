package tracking

import (
	"time"

	"github.com/goconsumer/consumer/core"
)

// Selection chooses the jobs of a bulk action. A job must match every field that is set. The
// filters mean the same as in Query.
type Selection struct {
	IDs      []string
	Process  string
	Type     string
	State    State
	Priority *core.Priority
	Text     string
	Cause    string
	Where    string

	TypePattern  string
	Since, Until time.Time

	// All must be set to select jobs without any id or filter.
	All bool
}

// ActionOptions configure a bulk action. The zero value acts on every selected job.
type ActionOptions struct {
	// DryRun only counts.
	DryRun bool
	// Limit is the most jobs to act on, such as the count of a dry run. 0 = no limit.
	Limit int
	// DropCheckpoint makes retried jobs start from the beginning. Other actions ignore it.
	DropCheckpoint bool
	// Progress is called after each batch, on the caller's goroutine. It may be nil.
	Progress func(ActionReport)
}

// ActionReport counts the jobs of a bulk action. It is also valid after an error. If Incomplete
// is set, Done is a lower bound.
type ActionReport struct {
	Done    int `json:"done" doc:"Jobs changed so far. In a dry run, the jobs that would be."`
	Skipped int `json:"skipped" doc:"Jobs that are unknown, whose state does not allow the action, or that cannot be compared with where."`
	Failed  int `json:"failed" doc:"Jobs on which the action failed. A removal also counts those here that cannot be compared with where."`

	Detail     string        `json:"detail,omitempty" doc:"Why the first job failed or, if none did, why the first was skipped."`
	States     map[State]int `json:"states,omitempty" doc:"Dry run of a selection: done by state."`
	Incomplete bool          `json:"incomplete,omitempty" doc:"done is a lower bound: the last batch got no answer, or in a dry run of empty, the broker does not report all waiting jobs."`
	Left       int           `json:"left,omitempty" doc:"After empty: the waiting jobs that the broker still reports."`

	Kept []string `json:"kept,omitempty" doc:"After a removal: the copies that could not be erased, and until when they stay."`
}
