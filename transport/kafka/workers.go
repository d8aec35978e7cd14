package kafka

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ address.WorkerFinder = (*Driver)(nil)

// HasWorkers reports whether any program reads the queue of b. It is not for applications.
func (d *Driver) HasWorkers(ctx context.Context, b core.Binding) (found bool, _ error) {
	err := d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		found = inspect.HasWorker(ctx, cfg, adm)
		return nil
	})
	return found, err
}
