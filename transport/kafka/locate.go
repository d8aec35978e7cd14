package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var _ address.Locator = (*Driver)(nil)

// storedLayout has the options that decide where a queue's jobs are. The state store keeps it, so its names must stay.
type storedLayout struct {
	Group        string
	OwnPrefix    string
	Topics       []string
	TopicPattern string
	Mode         Mode
	Start        Start
	RetryOrder   RetryOrder
	DelayTiers   []time.Duration
}

// Locate tells a host where the jobs of b are. It is not for applications.
func (d *Driver) Locate(b core.Binding) address.Location {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	layout := storedLayout{
		Group:        o.Group,
		OwnPrefix:    o.OwnPrefix,
		Topics:       o.Topics,
		TopicPattern: o.TopicPattern,
		Mode:         o.Mode,
		Start:        o.Start,
		RetryOrder:   o.RetryOrder,
		DelayTiers:   o.DelayTiers,
	}
	layout.Group = cmp.Or(o.Group, b.Process)
	own := topics.Set{Topic: b.Queue, Group: layout.Group, OwnPrefix: o.OwnPrefix}
	return address.Location{Server: d.cluster.Seeds(), Group: layout.Group, DeadLetters: own.Dead(), Layout: layout}
}

// OptionsAt lets a host reach the jobs at an earlier result of Locate. It is not for applications.
func (d *Driver) OptionsAt(b core.Binding, stored json.RawMessage, isShared bool) (any, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return nil, err
	}
	var layout storedLayout
	err = json.Unmarshal(stored, &layout)
	o.Group = layout.Group
	o.OwnPrefix = layout.OwnPrefix
	o.Topics = layout.Topics
	o.TopicPattern = layout.TopicPattern
	o.Mode = layout.Mode
	o.Start = layout.Start
	o.RetryOrder = layout.RetryOrder
	o.DelayTiers = layout.DelayTiers
	if isShared {
		// The new group reads the job topics itself, so only the retries and dead letters are left here.
		const matchesNoTopic = "_"
		o.Topics = nil
		o.TopicPattern = matchesNoTopic
	}
	return o, err
}

// Positions keeps a move from taking finished jobs for waiting ones. It is not for applications.
func (d *Driver) Positions(ctx context.Context, b core.Binding) (hasOwn bool, others []string, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		hasOwn, err = hasPosition(ctx, adm, cfg.Set, cfg.Group)
		if err != nil || hasOwn {
			return err
		}
		others, err = groupsThatRan(ctx, adm, cfg.Set)
		return err
	})
	return hasOwn, others, err
}

func hasPosition(ctx context.Context, adm *cluster.Admin, set topics.Set, group string) (bool, error) {
	commits, err := cluster.Commits(ctx, adm, group)
	for topic := range commits {
		if set.IsJobTopic(topic) {
			return true, nil
		}
	}
	return false, cluster.Wrap("fetch the offsets of group "+group, err)
}

// groupsThatRan tells our groups from other programs' by their dead-letter topics.
func groupsThatRan(ctx context.Context, adm *cluster.Admin, set topics.Set) (names []string, _ error) {
	groups, err := adm.ListGroups(ctx)
	if err != nil {
		return nil, cluster.Wrap("list groups", err)
	}
	existing, err := adm.AllTopics(ctx, 0)
	if err != nil {
		return nil, cluster.Wrap("list topics", err)
	}
	for _, group := range groups.Groups() {
		set.Group = group
		if !slices.Contains(existing, set.Dead()) {
			continue
		}
		hasRun, err := hasPosition(ctx, adm, set, group)
		if err != nil {
			return nil, err
		}
		if hasRun {
			names = append(names, group)
		}
	}
	return names, nil
}
