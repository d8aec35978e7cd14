package processes

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// Resources supplies a Manager with drivers and dead-letter sinks that the rest of the
// program also uses. The Manager does not close them. Methods may be called concurrently
// and must not wait for a broker.
type Resources interface {
	// Driver returns the same driver each time it is called with an endpoint.
	Driver(Endpoint) (core.Driver, error)
	// DeadSink returns where a process stores dead letters, or nil for its own transport.
	DeadSink(Spec) (core.DeadSink, error)
	// Release is called when the Manager or Inspector no longer needs the resources.
	Release()
}

// queueOperations may be implemented by Resources that know more about jobs than the broker does.
// An Inspector then delegates its methods of the same names to them.
type queueOperations interface {
	Stats(ctx context.Context, process string) (core.QueueStats, error)
	// SetPaused serves Inspector.Pause and Inspector.Resume.
	SetPaused(ctx context.Context, process string, paused bool) error
	DeadLetters(ctx context.Context, process string) (deadletter.Store, error)
}
