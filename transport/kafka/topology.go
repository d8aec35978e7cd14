package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var (
	_ transport.TopologyManager = (*Driver)(nil)
	_ brokerops.TemporaryQueuer = (*Driver)(nil)
)

// Topology implements transport.TopologyManager.
func (d *Driver) Topology(b core.Binding) ([]transport.Object, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	if b.IsTopic {
		return []transport.Object{cfg.Event().Object()}, nil
	}
	return cfg.Objects(), nil
}

// DiffTopology implements transport.TopologyManager.
func (d *Driver) DiffTopology(ctx context.Context, b core.Binding) (objects []transport.Object, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		if b.IsTopic {
			state, err := cfg.Event().Describe(ctx, adm)
			objects = []transport.Object{cfg.Event().Diff(state)}
			return err
		}
		state, err := cfg.Describe(ctx, adm, topics.Search{Tiers: true})
		if state.Details == nil {
			return err
		}
		objects = cfg.Diff(state)
		return nil
	})
	return objects, err
}

// ApplyTopology implements transport.TopologyManager. It does not alter existing topics.
func (d *Driver) ApplyTopology(ctx context.Context, b core.Binding) error {
	cfg, err := d.configOf(b)
	if err != nil {
		return err
	}
	return cfg.UseAdmin(func(adm *cluster.Admin) error {
		if b.IsTopic {
			topic := cfg.Event()
			topic.Declare = topics.DeclareAuto
			info, err := topic.Ensure(ctx, adm)
			warnOfTopic(b, info.Refused)
			return err
		}
		existing, err := cfg.Existing(ctx, adm, topics.Search{})
		if err != nil {
			return err
		}
		warning, err := cfg.Create(ctx, adm, existing)
		warnOfTopic(b, warning)
		return err
	})
}

// TemporaryQueue implements brokerops.TemporaryQueuer. The group is named after the topic.
func (d *Driver) TemporaryQueue(b core.Binding, name string) (core.Binding, func(context.Context) error, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return b, nil, err
	}
	o.Group = strings.ReplaceAll(name, ".", "-")
	o.Declare = DeclareAuto
	o.Start = StartEarliest
	o.StaticID = ""
	o.Topics = nil
	o.TopicPattern = ""
	o.OwnPrefix = ""
	o.subscribed = nil
	b.Topics = nil
	b.Queue = name
	b.Options = o
	b.Content = core.ContentEnvelopes
	if _, err := d.configOf(b); err != nil {
		return b, nil, err
	}
	return b, func(ctx context.Context) error { return d.withAdmin(ctx, b, deleteQueue) }, nil
}

func deleteQueue(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
	deleted, err := adm.DeleteTopics(ctx, cfg.Owned()...)
	for _, topic := range deleted {
		if !errors.Is(topic.Err, kerr.UnknownTopicOrPartition) {
			err = cmp.Or(err, topic.Err)
		}
	}
	// If this fails, the broker expires the empty groups itself.
	_, _ = adm.DeleteGroups(ctx, slices.Compact([]string{cfg.Group, cfg.ConsumerGroup()})...)
	return cluster.Wrap("delete the topics of "+cfg.Topic, err)
}

// warnOfTopic logs a warning unless it is empty.
func warnOfTopic(b core.Binding, warning string) {
	if warning != "" {
		b.Logger.Warn("kafka.topic", "warning", warning)
	}
}
