package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Trimmer is implemented by drivers whose workers delete finished messages some time later.
type Trimmer interface {
	// CheckTrimming finds the messages that should be gone by now, and says why they stay.
	CheckTrimming(ctx context.Context, b core.Binding) ([]transport.Finding, error)
}
