package kafka

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// shareVersion is of the requests of share groups in which locks can be renewed.
const shareVersion = 2

// What share groups know at the broker as configs of theirs.
const (
	groupOffsetReset = "share.auto.offset.reset"
	groupIsolation   = "share.isolation.level"
	groupRenewal     = "share.renew.acknowledge.enable"
)

// shareNote is what a start in share mode tells people about what goes without a word
// otherwise.
const shareNote = "jobs leave the topic for the group when they are done, or stored in its retry or dead topics. " +
	"By itself the broker drops for the group: records that transactions have aborted, what retention has deleted, " +
	"and a record that was given out as often as share.delivery.count.limit says (5 by default) without an answer. " +
	"What comes a second time is stored in the retry topics at once, so that this takes as many processes that vanish in that moment"

// prepareShare checks that the cluster has share groups, as the group is one, and sets or
// checks what the group has for configs. The error is a *core.SetupError where no retry can
// help.
func (d *Driver) prepareShare(ctx context.Context, b core.Binding, t topology) error {
	client, err := d.openClient(b, "admin")
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*cluster.AdminTimeout) // one that is away takes its time of two steps
	defer cancel()
	adm := kadm.NewClient(client)
	if err := checkShareGroups(ctx, client, adm); err != nil {
		return err
	}
	if err := t.checkKind(ctx, adm); err != nil {
		return err
	}
	if t.options.Declare != DeclareNone {
		if err := t.configure(ctx, client, b.Logger); err != nil {
			return err
		}
	}
	b.Logger.Warn("kafka.experimental", "mode", string(ModeShare), "group", t.Group,
		"hint", "share groups are an experiment here: keep kafka.mode: group for what must not surprise you")
	b.Logger.Info("kafka.share", "group", t.Group, "retry_group", t.ownerGroup(), "hint", shareNote)
	return nil
}

// checkShareGroups refuses a cluster without share groups, or with those of a version in
// which a long job would lose its lock.
func checkShareGroups(ctx context.Context, client *kgo.Client, adm *kadm.Client) error {
	err := cluster.EachBroker(ctx, adm, func(b kadm.BrokerApiVersions) error {
		for _, key := range []kmsg.Key{kmsg.ShareFetch, kmsg.ShareAcknowledge} {
			if most, has := b.KeyMaxVersion(key.Int16()); !has || most < shareVersion {
				return core.Setupf("broker %d has no share groups that can renew their locks: use Kafka 4.2 or newer, or kafka.mode: group", b.NodeID)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return cluster.Wrap("ask the brokers for their features", err)
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "share.version" && f.MaxVersionLevel >= 1 {
			return nil
		}
	}
	return core.Setupf("the cluster has share groups switched off: set its feature share.version to 1 (kafka-features.sh upgrade --feature share.version=1), or use kafka.mode: group")
}

// checkKind refuses a group's name that a consumer group has.
func (t topology) checkKind(ctx context.Context, adm *kadm.Client) error {
	kind, err := t.kind(ctx, adm)
	if err == nil && kind != "" && kind != "share" {
		err = core.Setupf("group %s is a %s group, and no share group can have its name: set another kafka.group, or use kafka.mode: group", t.Group, kind)
	}
	return err
}

// whyRefused is err, why a member was not taken in, or that its group is of another kind,
// of which the broker's answer says nothing.
func (d *Driver) whyRefused(ctx context.Context, b core.Binding, t topology, err error) error {
	client, failed := d.openClient(b, "admin")
	if failed != nil {
		return err
	}
	defer client.Close()
	if kind, _ := t.kind(ctx, kadm.NewClient(client)); kind == "share" {
		return core.Setupf("group %s is a share group, and no consumer group can have its name: set another kafka.group, or use kafka.mode: share", t.Group)
	}
	return err
}

// kind is what kind of group has the group's name, as far as the brokers that answer
// know; "" = none.
func (t topology) kind(ctx context.Context, adm *kadm.Client) (string, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	groups, err := adm.ListGroups(ctx)
	if shards, is := errors.AsType[*kadm.ShardErrors](err); err != nil && (!is || shards.AllFailed) {
		return "", cluster.Wrap("look at the groups of the cluster", err)
	}
	return strings.ToLower(groups[t.Group].GroupType), nil
}

// configure makes the group begin where start says, read nothing that is not committed
// and let locks be renewed, or checks that it does.
func (t topology) configure(ctx context.Context, client *kgo.Client, log *slog.Logger) error {
	doing := "read the configs of share group " + t.Group
	has, err := t.groupConfigs(ctx, client)
	if err != nil {
		return groupSorted(doing, err)
	}
	start := t.options.Start
	if start == StartLatest {
		if start, err = t.beginLatest(ctx, kadm.NewClient(client), log, has[groupOffsetReset]); err != nil {
			return err
		}
	} else if has[groupOffsetReset] != string(start) && t.options.Declare == DeclareAuto {
		if err := t.beginEarliest(ctx, kadm.NewClient(client)); err != nil && !errors.Is(err, kerr.NonEmptyGroup) {
			log.Warn("kafka.share", "group", t.Group, "error", err, "hint", "the start offsets were not stored; the group relies on "+groupOffsetReset)
		}
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeGroupConfig, t.Group
	for _, want := range []struct{ name, value string }{
		{groupOffsetReset, string(start)}, {groupIsolation, "read_committed"}, {groupRenewal, "true"},
	} {
		if value, told := has[want.name]; value == want.value || want.value == "" || !told && want.name == groupRenewal { // true, where it cannot be set
			continue
		}
		if t.options.Declare == DeclarePassive {
			return core.Setupf("share group %s has %s %s: set it to %s (kafka-configs.sh --alter --group %s), or set kafka.declare: auto", t.Group, want.name, has[want.name], want.value, t.Group)
		}
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name, config.Value = want.name, &want.value
		resource.Configs = append(resource.Configs, config)
	}
	if len(resource.Configs) == 0 {
		return nil
	}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, client)
	if err == nil && len(resp.Resources) == 1 {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	return groupSorted("set the configs of share group "+t.Group, err)
}

func (t topology) groupConfigs(ctx context.Context, client *kgo.Client) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeGroupConfig, t.Group
	resource.ConfigNames = []string{groupOffsetReset, groupIsolation, groupRenewal}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	has := map[string]string{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, config := range r.Configs {
			if config.Value != nil {
				has[config.Name] = *config.Value
			}
		}
	}
	return has, nil
}

// groupSorted is sorted for the configs of a group.
func groupSorted(doing string, err error) error {
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return &core.SetupError{Err: err, Sentence: doing + ": the user lacks a right on the group: grant what docs/transports/kafka.md lists for mode share, " +
			"or set them yourself (share.auto.offset.reset, share.isolation.level read_committed) and kafka.declare: none"}
	}
	return cluster.Wrap(doing, err)
}
