package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// MaxUnservedQueues is the number of queues at which a [QueueFinder] stops looking for more.
const MaxUnservedQueues = 20

// QueueFinder is implemented by drivers that can tell this program's queues from other applications'.
// It finds the jobs of a producer that has mistyped a queue's name, or of a process that was removed.
type QueueFinder interface {
	// UnservedQueues returns the queues that have due jobs, no live worker and no binding in known. It
	// changes nothing and does a bounded amount of work. searching means that it has yet to look
	// everywhere, and that the next call continues. The error wraps errors.ErrUnsupported if the server
	// does not allow the search.
	UnservedQueues(ctx context.Context, known []core.Binding) (found []UnservedQueue, searching bool, err error)
}

// UnservedQueue is a queue whose jobs nobody runs.
type UnservedQueue struct {
	Queue string
	// Group is set if the jobs wait for one consumer group of the queue, which does not exist or has no members.
	Group string
	// Jobs counts those that are due. With a Group, it counts the delayed ones too.
	Jobs int64
	// OldestSeconds is how long the oldest of them has been due, or nil if that is unknown.
	OldestSeconds *float64
}
