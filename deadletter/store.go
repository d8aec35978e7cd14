package deadletter

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
)

// Store holds the dead letters of one queue.
type Store interface {
	// Count returns the number of entries.
	Count(ctx context.Context) (int64, error)
	// Visit passes every entry to visit once, oldest first, in bounded pages, without reordering the
	// store. It stops at the first error from visit and returns it, or nil for ErrEnough. Entries
	// added during the visit are skipped. Concurrent removals may cause other entries to be missed
	// until the next visit.
	Visit(ctx context.Context, visit func(Page) error) error
}

// Page is a batch of entries, valid until the visit callback returns. It is not safe for
// concurrent use.
type Page interface {
	Entries() []*Entry // oldest first
	// Remove deletes the given entries of the page, even if ctx is done, and returns how many still
	// existed. The remaining entries keep their order.
	Remove(ctx context.Context, entries []*Entry) (removed int, err error)
}

// Opener is implemented by drivers that can open a queue's native dead-letter store.
type Opener interface {
	OpenDeadLetters(ctx context.Context, b core.Binding) (Store, error)
}

// ErrEnough ends a visit early.
var ErrEnough = errors.New("enough entries seen")
