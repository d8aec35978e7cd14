package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var (
	_ address.Locator        = (*Driver)(nil)
	_ address.PositionKeeper = (*Driver)(nil)
)

// storedLayout has the options that decide where a queue's jobs are. The state store keeps it, so its names must stay.
type storedLayout struct {
	Group        string
	OwnPrefix    string
	Topics       []string
	TopicPattern string
	Mode         Mode
	Start        Start
	RetryOrder   core.RetryOrder
	DelayTiers   []time.Duration
	Subscribed   []string `json:",omitempty"`
	// Remembered is added by Progress.
	Remembered queue.Remembered `json:",omitempty"`
}

// Locate tells a host where the jobs of b are. It is not for applications.
func (d *Driver) Locate(b core.Binding) address.Location {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	layout := storedLayout{
		Group:        cmp.Or(o.Group, b.Process),
		OwnPrefix:    o.OwnPrefix,
		Topics:       o.Topics,
		TopicPattern: o.TopicPattern,
		Mode:         o.Mode,
		Start:        o.Start,
		RetryOrder:   o.RetryOrder,
		DelayTiers:   o.DelayTiers,
	}
	subscribed, _ := d.subscribedOf(b, o)
	for _, topic := range subscribed {
		layout.Subscribed = append(layout.Subscribed, topic.Name)
	}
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
	o.remembered = layout.Remembered
	o.isStored = true
	o.subscribed = layout.Subscribed
	if !isShared {
		return o, err
	}
	// The new group reads the shared job topics itself. The retries and dead letters are left here, and so are the jobs
	// in a subscriber's own topic.
	o.subscribed = nil
	hasOwnTopic := len(layout.Subscribed) > 0 && !slices.Contains(layout.Subscribed, b.Queue) && len(o.Topics) == 0 && o.TopicPattern == ""
	if !hasOwnTopic {
		const matchesNoTopic = "_"
		o.Topics = nil
		o.TopicPattern = matchesNoTopic
	}
	return o, err
}

// Positions keeps a move from taking finished jobs for waiting ones. It is not for applications.
func (d *Driver) Positions(ctx context.Context, b core.Binding) (hasOwn bool, others []string, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		if cfg.Share { // It has no offsets to read.
			hasOwn = true
			return nil
		}
		commits, err := cfg.Commits(ctx, adm)
		hasOwn = hasPosition(commits, cfg.Set)
		if err != nil || hasOwn {
			return cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
		}
		others, err = groupsThatRan(ctx, adm, cfg.Set)
		return err
	})
	return hasOwn, others, err
}

// FindRename lets the doctor say what a host would refuse. It is not for applications.
func (d *Driver) FindRename(ctx context.Context, b core.Binding) (rename *address.Rename, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (err error) {
		rename, err = inspect.FindRename(ctx, cfg, adm)
		return err
	})
	return rename, err
}

// Progress lets a host remember which jobs of a previous address are finished. It is not for applications.
func (d *Driver) Progress(ctx context.Context, b core.Binding, stored json.RawMessage) (address.Progress, error) {
	var read inspect.Progress
	err := d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (err error) {
		if !cfg.Share { // Its jobs cannot be moved.
			read, err = inspect.ReadProgress(ctx, cfg, adm)
		}
		return err
	})
	progress := address.Progress{Unplaced: read.Unplaced, MayHaveExpired: read.MayHaveExpired}
	if err != nil || stored == nil {
		return progress, err
	}
	var layout storedLayout
	if err := json.Unmarshal(stored, &layout); err != nil {
		return progress, err
	}
	layout.Remembered = read.Remembered
	progress.Layout, err = json.Marshal(layout)
	return progress, err
}

func hasPosition(commits kadm.OffsetResponses, set topics.Set) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(commits)), set.IsJobTopic)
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
		commits, err := cluster.Commits(ctx, adm, group)
		if err != nil {
			return nil, cluster.Wrap("fetch the offsets of group "+group, err)
		}
		if hasPosition(commits, set) {
			names = append(names, group)
		}
	}
	return names, nil
}
