package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// ErasureReport says what an erasure has removed, or in a dry run would remove. It is also valid after an error.
type ErasureReport struct {
	// Jobs counts a job once, whether it had a record, messages or a dead letter.
	Jobs       int `json:"jobs" doc:"A job counts once, whether it had a record, messages or a dead letter."`
	Workflows  int `json:"workflows"`
	Schedules  int `json:"schedules"`
	OutboxRows int `json:"outbox_rows"`
	// Kept describes the copies that stay, and until when.
	Kept []string `json:"kept,omitempty" doc:"The copies that stay, and until when."`
	// Unsearched describes the places that cannot be searched.
	Unsearched []string `json:"unsearched,omitempty" doc:"The places that cannot be searched."`
}

// Erasure is one request to erase data. It is not safe for concurrent use.
type Erasure struct {
	// Where is the text of Conditions. Both are empty if the caller has chosen by other means.
	Where      string
	Conditions []jobmatch.Condition
	DryRun     bool
	// EraseJobs erases all copies of the jobs that belong to something which a search has found.
	EraseJobs func(context.Context, OwnedJobs) error

	Report ErasureReport
}

// OwnedJobs are jobs that share one pass over their queues and dead letters.
type OwnedJobs struct {
	IDs map[string]bool
	// MayWait has an element for each of their processes. It is false if all its jobs have succeeded.
	MayWait map[string]bool
}

// Matches reports whether a job meets the conditions.
func (e *Erasure) Matches(job *core.Job) bool {
	return len(e.Conditions) > 0 && jobmatch.AllHold(e.Conditions, job.Payload, job.Meta.JSON())
}

// NoteKept describes a copy that stays, and until when. It does nothing if e is nil.
func (e *Erasure) NoteKept(format string, args ...any) {
	if e != nil {
		addNote(&e.Report.Kept, fmt.Sprintf(format, args...))
	}
}

// NoteUnsearched describes a place that a repeat could not search either.
func (e *Erasure) NoteUnsearched(format string, args ...any) {
	addNote(&e.Report.Unsearched, fmt.Sprintf(format, args...))
}

func addNote(sorted *[]string, note string) {
	i, found := slices.BinarySearch(*sorted, note)
	if !found {
		*sorted = slices.Insert(*sorted, i, note)
	}
}

// Search calls Answer.Search of all features, even if some fail. The innermost go first, because they publish the
// jobs that the others store.
func (f *Features) Search(ctx context.Context, e *Erasure) (failures error) {
	for _, a := range slices.Backward(f.list) {
		if a.Changes == nil {
			continue
		}
		search := a.Changes(Erase).Search
		if search == nil {
			continue
		}
		err := search(ctx, e)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", a.Name, err))
		}
	}
	return failures
}
