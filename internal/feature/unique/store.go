package unique

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// store lists the keys that are taken until their jobs finish, by the process that has the job and
// by the time at which it is due. The keys themselves are claims of the state store.
type store interface {
	// apply is safe to repeat.
	apply(ctx context.Context, process string, changes []change) error
	// processes returns those with a key whose job is due.
	processes(ctx context.Context) ([]string, error)
	// overdue returns up to limit keys whose jobs were due longer ago than age.
	overdue(ctx context.Context, process string, age time.Duration, limit int) ([]state.Claim, error)
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

type change struct {
	kind    changeKind
	process string
	claim   state.Claim
	delay   time.Duration // the time until the job is due
	// freed marks the removal of a key that has been freed. apply frees it once more afterwards: a
	// failover between the two writes can undo the first, and no host would see the unlisted key.
	freed bool
}

type changeKind string

const (
	changeSet changeKind = "set"
	// changeUpdate is changeSet for a key that is listed, and does nothing otherwise.
	changeUpdate changeKind = "update"
	changeRemove changeKind = "remove"
)
