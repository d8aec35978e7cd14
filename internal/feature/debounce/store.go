package debounce

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// store keeps the bursts. Each element of a call is applied atomically, and is safe to repeat.
type store interface {
	// number returns the sequence number and the delay of each new job.
	number(ctx context.Context, jobs []newJob) ([]numbered, error)
	// confirm records that the broker has the jobs.
	confirm(ctx context.Context, jobs []storedJob) error
	// admit confirms delivered jobs, decides which of them may run, and leases their keys. Each job
	// needs a new token. The owner of its lease is ownerOf(verdict.sequence, token).
	admit(ctx context.Context, jobs []storedJob, tokens []string) ([]verdict, error)
	// finish records the ends of deliveries, and frees their leases.
	finish(ctx context.Context, ends []deliveryEnd) error
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

type newJob struct {
	key           string
	wait, maxWait time.Duration
}

type numbered struct {
	sequence uint64
	delay    time.Duration
}

type storedJob struct {
	key, id  string
	sequence uint64 // 0 = it supersedes no job, and none supersedes it
	publish  uint64 // equal for the copies of a publish that its sender has repeated; 0 = unknown
}

type verdict struct {
	superseded bool
	// latestID is the id of the job that supersedes this one.
	latestID string
	// repeated is set if a copy of the job's publish has succeeded.
	repeated bool
	// inUse is set if another job has the lease.
	inUse bool
	// sequence is the number under which the run of an admitted job is recorded.
	sequence uint64
}

type deliveryEnd struct {
	key      string
	sequence uint64
	ending   ending
	// owner is the owner of the lease to free, or "" if there is none.
	owner string
}

func ownerOf(sequence uint64, token string) string { return formatNumber(sequence) + "/" + token }

type ending string

const (
	endSucceeded ending = "succeeded"
	endFailed    ending = "failed"
	endDropped   ending = "dropped" // the job has left its queue without a run
)
