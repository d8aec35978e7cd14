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
		// A classic group that rebalances shows its members, but not their topics.
		group, _ := cluster.DescribeGroup(ctx, adm, cfg.ConsumerGroup()) // It has no members after an error.
		found = (len(group.Members) > 0 && !cfg.Foreign) || inspect.HasWorker(ctx, cfg, adm)
		return nil
	})
	return found, err
}
