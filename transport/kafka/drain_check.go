package kafka

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ transport.DrainChecker = (*Driver)(nil)

// CheckDrain implements transport.DrainChecker. Kafka accepts offsets from outside a group only
// while it has no members, and deleting records instead would take them from other groups.
func (d *Driver) CheckDrain(ctx context.Context, b core.Binding) error {
	return d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		if cfg.Share {
			return core.Setupf("the jobs of process %s cannot be read: with kafka.mode: share, Kafka does not report which records are finished", b.Process)
		}
		classic, err := cluster.DescribeGroup(ctx, adm, cfg.Group)
		if err != nil {
			return err
		}
		next, _ := adm.DescribeConsumerGroups(ctx, cfg.Group) // older brokers have no such groups
		if len(classic.Members)+len(next[cfg.Group].Members) > 0 {
			return fmt.Errorf("%w: Kafka group %s has members; stop its workers first, or cancel its tracked jobs instead", transport.ErrQueueInUse, cfg.Group)
		}
		return nil
	})
}
