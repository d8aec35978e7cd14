package brokerops

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// ErrQueueInUse means that a queue cannot be drained while its workers run.
var ErrQueueInUse = errors.New("the queue is in use")

// DrainChecker is implemented by Drainers that need a queue without workers.
type DrainChecker interface {
	// CheckDrain returns why Drain would refuse b now, or nil. It changes nothing. The error
	// wraps ErrQueueInUse if workers are running.
	CheckDrain(ctx context.Context, b core.Binding) error
}

// StoredOf returns the elements of a batch that a transport.Drainer removes after its store has returned err.
func StoredOf[T any](batch []T, err error) (stored []T) {
	if err == nil {
		return batch
	}
	partial, isPartial := errors.AsType[*transport.PartialError](err)
	for i, element := range batch {
		if isPartial && partial.Stored[i] {
			stored = append(stored, element)
		}
	}
	return stored
}
