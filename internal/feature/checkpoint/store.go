package checkpoint

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

// lifetime is how long a checkpoint outlasts its latest write, if no host sees its job end.
const lifetime = 7 * 24 * time.Hour

// store keeps the checkpoints. Each element of a call is applied atomically, and is safe to repeat.
type store interface {
	// read returns the record of each key, which is zero if there is none.
	read(ctx context.Context, keys []string) ([]record, error)
	// write stores checkpoints, and returns the result of each.
	write(ctx context.Context, writes []write) ([]result, error)
	remove(ctx context.Context, keys []string) error
	// Responsive returns an error if a call has just timed out.
	Responsive() error
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// record is a stored checkpoint.
type record struct {
	core.StoredCheckpoint
	// created is createdOf its job.
	created int64
}

// write is one run's checkpoint on its way to the store.
//
// A record has one owner. A run takes it with its first write, unless the owner has started later. After
// that the run writes only while it is still the owner. So the writes of a stale run are refused, and they
// do not bring back the record of a job that has ended.
type write struct {
	record
	key   string
	owner string
	// age is the time since the run has started. The store compares starts on its own clock, because the
	// clocks of hosts differ.
	age time.Duration
	// mayTake is set until the run has been the owner.
	mayTake bool
}

// result is what has become of a write.
type result string

const (
	// resultStored also answers a write that a later one of its run has overtaken.
	resultStored result = "stored"
	// resultRefused means that another run is the owner.
	resultRefused result = "refused"
	// resultMissing means that the job has ended, or that the store has lost the record.
	resultMissing result = "missing"
)
