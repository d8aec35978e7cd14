package host

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// ChangeKind is something that happens to jobs outside a worker.
type ChangeKind string

// The kinds of change.
const (
	// Cancel follows the mark that keeps jobs from starting. Their messages stay until a worker drops them.
	// Old has only the id, and a unique key that the job has taken in Process.
	Cancel ChangeKind = "cancel"
	// Retry publishes recorded jobs again, to run now.
	Retry ChangeKind = "retry"
	// Reschedule replaces waiting jobs by publishes with another time or priority.
	Reschedule ChangeKind = "reschedule"
	// Edit gives a job another payload. A dead letter is replayed with it, and a message keeps its place.
	Edit ChangeKind = "edit"
	// Replay publishes dead letters again. New is set once the broker has it.
	Replay ChangeKind = "replay"
	// Move takes messages and dead letters to another queue, which may be a new one of the same process.
	Move ChangeKind = "move"
	// Empty deletes messages. Their jobs can still be retried.
	Empty ChangeKind = "empty"
	// Erase deletes messages, dead letters or records for good.
	Erase ChangeKind = "erase"
)

// Place is where a change has found its jobs.
type Place int

// The places of a job.
const (
	InQueue Place = iota
	InDeadLetters
	InRecords
)

// Change is one operation on the jobs of a process.
type Change struct {
	Kind  ChangeKind
	Place Place
	// Process has the jobs before the change, and Target after it. Target defaults to Process.
	Process, Target string
	// DropsCheckpoint makes the jobs start from the beginning.
	DropsCheckpoint bool
	// KeepsRecords means that the caller erases the records last, because a repeat finds the jobs by them.
	KeepsRecords bool
	// Erasure takes the notes on what an Erase leaves. It may be nil.
	Erasure *Erasure
	// Jobs has those of the current batch that have not failed.
	Jobs []*ChangedJob
}

// ChangedJob is one job of a change.
type ChangedJob struct {
	// Old is the job as it was found. For a record it may have only the id.
	Old *core.Job
	// Due is the time at which the broker would have delivered Old. It is zero for a ready job.
	Due time.Time
	// New is what takes the place of Old, and is due after Delay. Prepare may adjust both.
	New   *core.Job
	Delay time.Duration

	// HasLostRun means that a worker has had the job, and may not have stored the outcome.
	HasLostRun bool
	// MayBeRunning means that a cancelled job can still succeed.
	MayBeRunning bool
	// IsStale is set by Check for a message that a worker would drop, because its job was cancelled or replaced.
	IsStale bool
	// Failure is the error text of a dead job.
	Failure string

	// Err is why the job takes no further part. Any step may set it.
	Err error
}

// Olds returns Old of each job.
func (c *Change) Olds() []*core.Job {
	return slicex.Map(c.Jobs, func(job *ChangedJob) *core.Job { return job.Old })
}

// Step is a feature's part in one batch. It must be safe to repeat. Its error is that of the whole batch.
type Step func(context.Context, *Change) error

// Answer says what one kind of change means for a feature. Every field is optional.
type Answer struct {
	// Check may refuse jobs. It changes no data.
	Check Step
	// Prepare comes before the broker's part. It does what must not be missed, because after a crash a repeat
	// finds only the jobs that are still in their place.
	Prepare Step
	// Commit follows the broker's confirmation. After a crash, workers or a repeat must make up for it.
	Commit Step
	// Finish follows the last batch, also after an error.
	Finish func(context.Context, *Change)
	// Search belongs to Erase. It applies a filter to the users' data that the feature stores itself.
	Search func(context.Context, *Erasure) error
}
