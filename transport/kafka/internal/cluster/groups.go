package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// This file has the admin requests for the offsets, members and configs of groups.

// coordinatorTimeout limits the wait for a group coordinator. A new cluster creates its
// offsets topic on the first request, and the client does not wait for that.
const coordinatorTimeout = 3 * time.Second

// RetryCoordinator repeats a request while the group coordinator is unavailable.
func RetryCoordinator(ctx context.Context, request func() error) error {
	for deadline := time.Now().Add(coordinatorTimeout); ; {
		if err := request(); !kerr.IsRetriable(err) || time.Now().After(deadline) || !wait.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// Commits returns the committed offsets of a consumer group, or nil if it does not exist.
func Commits(ctx context.Context, adm *Admin, group string) (commits kadm.OffsetResponses, err error) {
	err = RetryCoordinator(ctx, func() (err error) {
		commits, err = adm.FetchOffsets(ctx, group)
		return err
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return commits, err
}

// ShareOffsets returns the start offsets and lag of a share group, or nil if it does not exist.
func ShareOffsets(ctx context.Context, adm *Admin, group string) (offsets kadm.ShareOffsets, err error) {
	err = RetryCoordinator(ctx, func() error {
		groups, err := adm.DescribeShareGroupOffsets(ctx, group)
		offsets = groups[group].Offsets
		return cmp.Or(err, groups[group].Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return offsets, err
}

// DescribeGroup describes a classic group. A group that does not exist has no members.
func DescribeGroup(ctx context.Context, adm *Admin, group string) (described kadm.DescribedGroup, err error) {
	err = RetryCoordinator(ctx, func() error {
		groups, err := adm.DescribeGroups(ctx, group)
		described = groups[group]
		return cmp.Or(err, described.Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	return described, Wrap("describe group "+group, err)
}

// GroupType returns a group's type in lower case, or "" if no reachable broker lists the group.
func GroupType(ctx context.Context, adm *Admin, group string) (string, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	groups, err := adm.ListGroups(ctx)
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); err != nil && (!ok || shards.AllFailed) {
		return "", Wrap("list groups", err)
	}
	return strings.ToLower(groups[group].GroupType), nil
}

// DescribeGroupConfigs returns those of the named group configs that the broker knows.
func DescribeGroupConfigs(ctx context.Context, client kmsg.Requestor, group string, names ...string) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: names}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	configs := map[string]string{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, config := range r.Configs {
			if config.Value != nil {
				configs[config.Name] = *config.Value
			}
		}
	}
	return configs, nil
}

// SetGroupConfig sets a group config, and waits until every broker reports it. The controller confirms it earlier.
func SetGroupConfig(ctx context.Context, client *kgo.Client, group, name, value string) error {
	err := alterGroupConfig(ctx, client, group, name, value)
	if err != nil {
		return err
	}
	brokers, err := kadm.NewClient(client).ListBrokers(ctx)
	if err != nil {
		return err
	}
	for _, id := range brokers.NodeIDs() {
		err = awaitGroupConfig(ctx, client.Broker(int(id)), group, name, value)
		if err != nil {
			return err
		}
	}
	return nil
}

func awaitGroupConfig(ctx context.Context, broker kmsg.Requestor, group, name, value string) error {
	const interval = 50 * time.Millisecond
	for {
		configs, err := DescribeGroupConfigs(ctx, broker, group, name)
		reported, isKnown := configs[name]
		if err != nil || !isKnown || reported == value {
			return err
		}
		if !wait.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

func alterGroupConfig(ctx context.Context, client *kgo.Client, group, name, value string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	resource.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return errors.New("the response has no result for the group")
	}
	result := resp.Resources[0]
	err = kerr.ErrorForCode(result.ErrorCode)
	if err != nil && result.ErrorMessage != nil {
		return fmt.Errorf("%s: %w", *result.ErrorMessage, err)
	}
	return err
}
