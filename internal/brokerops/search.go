package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Searcher is implemented by drivers that can read a queue without changing it. Hosts then find a lost job even
// while its queue is busy.
type Searcher interface {
	// Search passes the ready, delayed and in-flight messages of b to visit, some perhaps twice. It reads them in
	// bounded steps, and returns the first error of visit. It may miss a message that a worker retries meanwhile.
	Search(ctx context.Context, b core.Binding, visit func(transport.StoredJob) error) error
}
