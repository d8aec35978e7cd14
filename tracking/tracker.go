package tracking

import (
	"context"
	"time"
)

// Tracker reads the records of a client directly. consumer.Client.Tracker returns it.
type Tracker struct{ Reader }

// Reader has the reads of a [Tracker] that consumer.Client lacks. It is safe for concurrent use.
type Reader interface {
	// GetBySeq returns the job with a numeric id, or ErrNotFound.
	GetBySeq(ctx context.Context, seq int64) (Job, error)
	// Processes returns the names of the processes that have records.
	Processes(ctx context.Context) ([]string, error)
	// Types returns the types of the stored jobs, sorted.
	Types(ctx context.Context) ([]string, error)
	// WorkTime returns the total run time of all attempts that the store has ever recorded.
	WorkTime(ctx context.Context) (time.Duration, error)
}
