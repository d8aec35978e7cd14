package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ brokerops.DrainChecker = (*Driver)(nil)

// CheckDrain implements brokerops.DrainChecker. A worker would overwrite the offsets that a drain
// commits, and deleting records instead would take them from other groups.
func (d *Driver) CheckDrain(ctx context.Context, b core.Binding) error {
	return d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		if cfg.Share {
			return core.SetupKeyf("kafka.mode", "the jobs of process %s cannot be read: with kafka.mode: share, Kafka does not report which records are finished", b.Process)
		}
		err := group.RequireUnread(ctx, cfg, adm)
		if errors.Is(err, brokerops.ErrQueueInUse) {
			return fmt.Errorf("%w; or cancel its tracked jobs instead", err)
		}
		return err
	})
}
