package track

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// MaxSelectedIDs is the largest length of Selection.IDs.
const MaxSelectedIDs = 10_000

// QueryOf validates s and returns its filters.
func QueryOf(s tracking.Selection) (tracking.Query, error) {
	q := tracking.Query{
		Process: s.Process, Type: s.Type, State: s.State, Priority: s.Priority, Text: s.Text, Cause: s.Cause, Where: s.Where,
		TypePattern: s.TypePattern, Since: s.Since, Until: s.Until,
	}
	switch {
	case s.IDs != nil && len(s.IDs) == 0: // a caller's empty list must not widen to the filter
		return q, fmt.Errorf("%w: the list of ids is empty", tracking.ErrInvalid)
	case s.IDs == nil && q == tracking.Query{} && !s.All:
		return q, fmt.Errorf("%w: nothing is selected: give ids, a filter or all", tracking.ErrInvalid)
	case len(s.IDs) > MaxSelectedIDs:
		return q, fmt.Errorf("%w: %d ids are more than %d", tracking.ErrInvalid, len(s.IDs), MaxSelectedIDs)
	case slices.Contains(s.IDs, ""):
		return q, fmt.Errorf("%w: a job id is empty", tracking.ErrInvalid)
	}
	if _, err := parseWhere(q.Where); err != nil {
		return q, err
	}
	_, err := normalize(&q)
	return q, err
}

// Ref names one publish of a selected job. A change through it is refused if the id has been
// published again since.
type Ref struct {
	ID, Process string
	State       tracking.State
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

// Describes is Resolved.Describes.
func (r Ref) Describes(envelope *core.Job) bool {
	id, _ := jobrecord.IdentityOf(envelope)
	return envelope.ID == r.ID && r.identity.Matches(&id)
}

// refOf copies the strings of r, which would keep its whole stored value in memory.
func refOf(r *jobrecord.Record, byState bool) Ref {
	ref := Ref{
		Process: unique.Make(r.Process).Value(), State: unique.Make(tracking.State(r.State)).Value(), FinishedAt: r.FinishedAt,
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

// check returns why e, which may be nil, differs from the job that was selected.
func (r Ref) check(e *jobrecord.Edit) error {
	switch {
	case e == nil || !e.Visible():
		return notFound(r.ID)
	case !r.anyPublish && r.isSupersededIn(e):
		return publishedAgain(r.ID)
	case r.byState && tracking.State(e.State) != r.State:
		return wrongState(&e.Record)
	}
	return nil
}

func (r Ref) isSupersededIn(e *jobrecord.Edit) bool {
	return e.Current() != nil && !e.Current().Matches(&r.identity)
}
