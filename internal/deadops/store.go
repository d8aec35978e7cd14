// Package deadops replays, edits, purges and exports dead letters, on any deadletter.Store. Our own stores make that
// atomic or faster through its optional interfaces.
package deadops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// Mover is implemented by pages that can publish a job and remove its entry atomically, so that an
// interruption cannot duplicate it.
type Mover interface {
	// Move publishes msgs[i] and removes entries[i], in order, and returns how many entries still
	// existed and were moved. After an error each entry is either moved or unchanged. For an
	// unsupported target it does nothing and returns errors.ErrUnsupported.
	Move(ctx context.Context, to Target, entries []*deadletter.Entry, msgs []core.Message) (moved int, err error)
}

// Reviver is implemented by targets that route replayed jobs separately: a new job may fan out to
// several processes, but a replayed job must reach only one.
type Reviver interface {
	// PublishRevived is Publish for replayed jobs.
	PublishRevived(ctx context.Context, msgs []core.Message) []error
}

// Excluder is implemented by stores with a replay lock. Concurrent replays would publish every job
// twice.
type Excluder interface {
	// Exclude acquires the lock, or fails if another replay holds it. The returned context is
	// cancelled if the lock is lost.
	Exclude(ctx context.Context) (replay context.Context, release func(), err error)
}
