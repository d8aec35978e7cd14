package kafka

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/share"
)

// OpenSource implements core.Driver. It creates or checks the topics and returns once the source
// has joined its consumer group or share group.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (_ core.Source, err error) {
	cfg, err := d.consumerConfigOf(b)
	if err != nil {
		return nil, err
	}
	if resumed := d.sources.Resume(cfg, n); resumed != nil {
		return resumed, nil
	}
	defer func() { cfg.Cluster.NoteError(err) }()
	adm, release, err := cfg.Shared.Admin.Use()
	if err != nil {
		return nil, err
	}
	// An open source uses the admin client too, so this release does not close it.
	defer release()
	if err := checkProtocol(ctx, cfg, adm); err != nil {
		return nil, err
	}
	rename, err := inspect.FindRename(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	if rename != nil {
		return nil, core.Setupf("%s: %s", rename.Problem, rename.Choices)
	}
	info, err := cfg.Ensure(ctx, adm, true)
	if err != nil {
		return nil, err
	}
	warnOfTopic(b, info.Refused)
	warnOfShortfalls(b, info.Shortfalls)
	for _, warning := range info.Warnings {
		warnOfTopic(b, warning)
	}
	if shared, isShared := inspect.FindSharedGroup(ctx, cfg, adm); isShared {
		warnOfTopic(b, shared.Message+"; "+shared.Consequence+": "+shared.Fix)
	}
	prepare, open := group.SetSessionTimeout, group.Open
	if cfg.Share {
		prepare, open = share.Prepare, share.Open
	}
	if err := prepare(ctx, cfg); err != nil {
		return nil, err
	}
	return open(ctx, cfg, n, info, &d.sources)
}

// checkProtocol rejects protocol next on older brokers, where the client would silently fall back
// to the classic protocol.
func checkProtocol(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
	if !cfg.NextProtocol {
		return nil
	}
	broker, err := cluster.FindOlderBroker(ctx, adm, cluster.NextGroups())
	if broker != nil {
		return core.SetupKeyf("kafka.protocol", "broker %d does not support protocol next: use Kafka 4.0 or newer, or kafka.protocol: classic", broker.NodeID)
	}
	return err
}

// CapabilitiesOf returns the capabilities of a source for b, without connecting.
func (d *Driver) CapabilitiesOf(b core.Binding) (core.Capabilities, error) {
	cfg, err := d.consumerConfigOf(b)
	if cfg.Share {
		return share.Capabilities(), err
	}
	return group.Capabilities(cfg), err
}
