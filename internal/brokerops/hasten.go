package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Hastener is implemented by drivers that can end the delay of single messages. Raising the limit of a key uses it.
type Hastener interface {
	// Hasten reads the delayed messages of b in bounded steps, and makes those that match due now.
	// It may leave out the messages of other producers, and those that wait at the front of a key.
	Hasten(ctx context.Context, b core.Binding, matches func(transport.StoredJob) bool) error
}
