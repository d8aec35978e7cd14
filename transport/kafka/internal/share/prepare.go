package share

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Group configs that the driver depends on.
const (
	configOffsetReset = "share.auto.offset.reset"
	configIsolation   = "share.isolation.level"
	configRenew       = "share.renew.acknowledge.enable"
)

// Prepare checks that the cluster supports share groups and that no other type of group has the
// id. It then sets or checks the group configs, as kafka.declare says. It returns a
// *core.SetupError if retrying cannot help.
func Prepare(ctx context.Context, cfg *queue.Config) error {
	adm, release, err := cfg.Shared.Admin.Use()
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, 3*cluster.AdminTimeout) // both checks wait for an unreachable broker
	defer cancel()
	if err := CheckSupport(ctx, adm); err != nil {
		return err
	}
	switch groupType, err := cluster.GroupType(ctx, adm, cfg.Group); {
	case err != nil:
		return err
	case groupType != "" && groupType != "share":
		return core.SetupKeyf("kafka.group", "group %s is a %s group, not a share group: set another kafka.group, or use kafka.mode: group", cfg.Group, groupType)
	}
	if cfg.Declare != topics.DeclareNone {
		if err := configure(ctx, adm, cfg); err != nil {
			return err
		}
	}
	cfg.Binding.Logger.Warn("kafka.experimental", "mode", "share", "group", cfg.Group,
		"hint", "share group support is experimental: use kafka.mode: group for critical jobs")
	cfg.Binding.Logger.Info("kafka.share", "group", cfg.Group, "retry_group", cfg.ConsumerGroup(), "hint", archiveHint)
	return nil
}

// archiveHint lists the cases in which the broker drops a record without notice.
const archiveHint = "a job is acknowledged when it is done or stored in a retry or dead-letter topic. " +
	"The broker itself drops records of aborted transactions, records past retention, " +
	"and records delivered share.delivery.count.limit times (5 by default) without an acknowledgement. " +
	"A redelivered record moves to a retry topic at once, so it reaches that limit only if workers keep crashing during the move"

// CheckSupport returns a *core.SetupError unless the cluster has share groups with lock renewal,
// which long jobs need.
func CheckSupport(ctx context.Context, adm *cluster.Admin) error {
	switch broker, err := cluster.FindOlderBroker(ctx, adm, cluster.ShareGroups()); {
	case err != nil:
		return err
	case broker != nil:
		return core.SetupKeyf("kafka.mode", "broker %d does not support share groups with lock renewal: use Kafka 4.2 or newer, or kafka.mode: group", broker.NodeID)
	}
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, adm.Raw)
	if err != nil {
		return cluster.Wrap("describe the cluster's features", err)
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "share.version" && f.MaxVersionLevel >= 1 {
			return nil
		}
	}
	return core.SetupKeyf("kafka.mode", "share groups are disabled on this cluster: run kafka-features.sh upgrade --feature share.version=1, or use kafka.mode: group")
}

// configure sets or checks the group's start offsets, isolation level and lock renewal.
func configure(ctx context.Context, adm *cluster.Admin, cfg *queue.Config) error {
	current, err := cluster.DescribeGroupConfigs(ctx, adm.Raw, cfg.Group, configOffsetReset, configIsolation, configRenew)
	if err != nil {
		return wrapConfigError("read the configs of share group "+cfg.Group, err)
	}
	reset, err := startOffsets{cfg, adm}.initialize(ctx, current[configOffsetReset])
	if err != nil {
		return err
	}
	if _, ok := current[configRenew]; !ok { // brokers without this config always allow renewal
		current[configRenew] = "true"
	}
	// A broker reports a config before it applies it, but applies it before it reports the next one. So the
	// isolation level goes first: a fetch without it returns records of aborted transactions.
	for _, want := range []struct{ name, value string }{{configIsolation, "read_committed"}, {configOffsetReset, reset}, {configRenew, "true"}} {
		if current[want.name] == want.value {
			continue
		}
		if cfg.Declare == topics.DeclarePassive {
			return core.SetupKeyf("kafka.declare", "share group %s has %s %s: set it to %s (kafka-configs.sh --alter --group %[1]s), or set kafka.declare: auto", cfg.Group, want.name, current[want.name], want.value)
		}
		err = cluster.SetGroupConfig(ctx, adm.Raw, cfg.Group, want.name, want.value)
		if err != nil {
			return wrapConfigError("set the configs of share group "+cfg.Group, err)
		}
	}
	return nil
}

// wrapConfigError is cluster.Wrap with the permissions that group configs need.
func wrapConfigError(op string, err error) error {
	if cluster.IsAny(err, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed) {
		return &core.SetupError{Key: "kafka.declare", Err: cluster.MarkDenial(err), Sentence: op + ": the user lacks a permission on the group: grant the share ACLs listed in docs/reference/kafka.md, " +
			"or set share.auto.offset.reset and share.isolation.level=read_committed yourself and use kafka.declare: none"}
	}
	return cluster.Wrap(op, err)
}
