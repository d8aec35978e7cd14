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

// Mover is implemented by pages that can publish a job and remove its entry atomically, so that an
// interruption cannot duplicate it.
type Mover interface {
	// Move publishes msgs[i] and removes entries[i], in order, and returns how many entries still
	// existed and were moved. After an error each entry is either moved or unchanged. For an
	// unsupported target it does nothing and returns errors.ErrUnsupported.
	Move(ctx context.Context, to Target, entries []*Entry, msgs []core.Message) (moved int, err error)
}

// Reviver is implemented by targets that route replayed jobs separately: a new job may fan out to
// several processes, but a replayed job must reach only one.
type Reviver interface {
	// PublishRevived is Publish for replayed jobs.
	PublishRevived(ctx context.Context, msgs []core.Message) []error
}

// Opener is implemented by drivers that can open a queue's native dead-letter store.
type Opener interface {
	OpenDeadLetters(ctx context.Context, b core.Binding) (Store, error)
}

// Excluder is implemented by stores with a replay lock. Concurrent replays would publish every job
// twice.
type Excluder interface {
	// Exclude acquires the lock, or fails if another replay holds it. The returned context is
	// cancelled if the lock is lost.
	Exclude(ctx context.Context) (replay context.Context, release func(), err error)
}

// ErrEnough ends a visit early.
var ErrEnough = errors.New("enough entries seen")

// Select visits up to f.Limit matching entries, oldest first.
func Select(ctx context.Context, s Store, f Filter, visit func(*Entry) error) error {
	left := f.Limit
	return search(ctx, s, f, func(page Page) error {
		for _, e := range page.Entries() {
			if !f.Match(e) {
				continue
			}
			if err := visit(e); err != nil {
				return err
			}
			left--
			if left == 0 {
				return ErrEnough
			}
		}
		return nil
	})
}
