package tracking

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// MaxSelectedIDs is the largest length of Selection.IDs.
const MaxSelectedIDs = 10_000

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

// Query validates s and returns its filters.
func (s Selection) Query() (Query, error) {
	q := Query{
		Process: s.Process, Type: s.Type, State: s.State, Priority: s.Priority, Text: s.Text, Cause: s.Cause, Where: s.Where,
		TypePattern: s.TypePattern, Since: s.Since, Until: s.Until,
	}
	switch {
	case s.IDs != nil && len(s.IDs) == 0: // a caller's empty list must not widen to the filter
		return q, fmt.Errorf("%w: the list of ids is empty", ErrInvalid)
	case s.IDs == nil && q == Query{} && !s.All:
		return q, fmt.Errorf("%w: nothing is selected: give ids, a filter or all", ErrInvalid)
	case len(s.IDs) > MaxSelectedIDs:
		return q, fmt.Errorf("%w: %d ids are more than %d", ErrInvalid, len(s.IDs), MaxSelectedIDs)
	case slices.Contains(s.IDs, ""):
		return q, fmt.Errorf("%w: a job id is empty", ErrInvalid)
	}
	if _, err := parseWhere(q.Where); err != nil {
		return q, err
	}
	_, err := q.normalize()
	return q, err
}

// Ref names one publish of a selected job. A change through it is refused if the id has been
// published again since.
type Ref struct {
	ID, Process string
	State       State
	FinishedAt  time.Time
	BlocksKey   bool // see Job.BlocksKey

	key      string
	identity jobrecord.Identity
	byState  bool // it was selected for its state
	// forAll is set if the selection means the job in all its subscribers.
	forAll bool
	// anyPublish lets a change through although the id has been published again.
	anyPublish bool
}

// Describes is Job.Describes.
func (r Ref) Describes(envelope *core.Job) bool {
	id, _ := jobrecord.IdentityOf(envelope)
	return envelope.ID == r.ID && r.identity.Matches(&id)
}

// refOf copies the strings of r, which would keep its whole stored value in memory.
func refOf(r *jobrecord.Record, byState bool) Ref {
	ref := Ref{
		Process: unique.Make(r.Process).Value(), State: unique.Make(State(r.State)).Value(), FinishedAt: r.FinishedAt,
		BlocksKey: jobrecord.BlocksKey(r.Reason), key: strings.Clone(r.Key()), byState: byState,
	}
	ref.ID = ref.key[:len(r.ID)]
	if r.Current() != nil {
		ref.identity = r.Current().Identity
		ref.identity.Queue = unique.Make(ref.identity.Queue).Value()
	}
	return ref
}

// named returns the only subscriber that a change applies to, or "".
func (r Ref) named() string {
	if r.forAll {
		return ""
	}
	return r.Process
}
