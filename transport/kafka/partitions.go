package kafka

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var _ brokerops.PartitionChecker = (*Driver)(nil)

// Shortfalls implements brokerops.PartitionChecker. It is not for applications.
func (d *Driver) Shortfalls(ctx context.Context, b core.Binding) (found []brokerops.Shortfall, _ error) {
	cfg, err := d.configOf(b)
	if err != nil || len(cfg.Sized()) == 0 {
		return nil, err
	}
	err = cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error {
		existing, err := adm.DescribeTopics(ctx, slicex.Map(cfg.Sized(), func(e topics.Event) string { return e.Name })...)
		found = cfg.Shortfalls(existing)
		return cluster.Wrap("describe the topics of "+cfg.Topic, err)
	})
	return found, err
}

func warnOfShortfalls(b core.Binding, all []brokerops.Shortfall) {
	for _, shortfall := range all {
		warnOfTopic(b, shortfall.Problem+": "+shortfall.Fix)
	}
}
