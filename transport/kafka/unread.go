package kafka

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ brokerops.UnreadFinder = (*Driver)(nil)

// Unread implements brokerops.UnreadFinder, for consumer groups. It is not for applications.
func (d *Driver) Unread(ctx context.Context, b core.Binding, all []core.Binding) (found []brokerops.Unread, _ error) {
	err := d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (err error) {
		if cfg.Share {
			return nil
		}
		isConfigured := func(topic string) bool {
			return cfg.Consumes(topic) || slices.ContainsFunc(all, func(other core.Binding) bool {
				theirs, err := d.configOf(other)
				return err == nil && theirs.Group == cfg.Group && theirs.Consumes(topic)
			})
		}
		found, err = inspect.Unread(ctx, cfg, adm, isConfigured)
		return err
	})
	return found, err
}
