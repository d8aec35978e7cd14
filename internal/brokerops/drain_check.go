package brokerops

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
)

// ErrQueueInUse means that a queue cannot be drained while its workers run.
var ErrQueueInUse = errors.New("the queue is in use")

// DrainChecker is implemented by Drainers that need a queue without workers.
type DrainChecker interface {
	// CheckDrain returns why Drain would refuse b now, or nil. It changes nothing. The error
	// wraps ErrQueueInUse if workers are running.
	CheckDrain(ctx context.Context, b core.Binding) error
}
