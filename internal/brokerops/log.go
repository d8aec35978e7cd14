package brokerops

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Log is implemented by drivers whose broker keeps messages after their jobs have finished.
type Log interface {
	// PeekSince is Peeker.Peek for the first messages from a time on, finished or not. With the zero time it
	// returns the newest ones.
	PeekSince(ctx context.Context, b core.Binding, since time.Time, limit int) ([]transport.StoredJob, error)
	// CountFinished returns an upper bound on the messages that Rewind makes run again. Its error wraps
	// ErrQueueInUse while workers run.
	CountFinished(ctx context.Context, b core.Binding, since time.Time) (int64, error)
	// Rewind makes the finished messages from a time on run again, and counts them as CountFinished does. If
	// prepare is not nil, it first gets those messages in batches, and its error leaves the position as it is.
	Rewind(ctx context.Context, b core.Binding, to time.Time, prepare func([]transport.StoredJob) error) (int64, error)
}
