package transport

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// Peeker is implemented by drivers that support the peek command.
type Peeker interface {
	// Peek returns up to limit of the ready messages that a worker of b would receive next. They stay
	// at the broker, in their order. Peek creates nothing, and works before b's first worker has run as
	// well as beside running ones.
	Peek(ctx context.Context, b core.Binding, limit int) ([]StoredJob, error)
}
