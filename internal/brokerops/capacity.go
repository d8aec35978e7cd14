// Package brokerops has the optional interfaces that only our own drivers implement, for status and the commands on queues.
// Package transport has those that any driver may implement.
package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// CapacityChecker is implemented by drivers whose broker keeps answering while it refuses new jobs
// for lack of memory or disk space.
type CapacityChecker interface {
	// Full returns why the broker refuses jobs for any of the bindings, or "" if it has room. It
	// changes nothing. An error means that this is unknown.
	Full(ctx context.Context, bindings []core.Binding) (cause string, err error)
}
