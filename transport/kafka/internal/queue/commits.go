package queue

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

// Commits returns the offsets of the consumer group. For a partition that has none, it uses the copy in the state
// topic, or else the remembered one.
func (c *Config) Commits(ctx context.Context, adm *cluster.Admin) (kadm.OffsetResponses, error) {
	commits, err := cluster.Commits(ctx, adm, c.ConsumerGroup())
	if err != nil {
		return nil, err
	}
	// The role of an operator need not read the state topic.
	if err := c.addSaved(ctx, adm, &commits); err != nil && !secret.IsDenied(err) {
		return nil, err
	}
	err = c.addRemembered(ctx, adm, &commits)
	return commits, err
}

func hasCommit(commits kadm.OffsetResponses, topic string, partition int32) bool {
	commit, isListed := commits.Lookup(topic, partition)
	return isListed && (commit.At >= 0 || commit.Err != nil)
}

// addSaved reads the state topic only if a commit is missing.
func (c *Config) addSaved(ctx context.Context, adm *cluster.Admin, commits *kadm.OffsetResponses) error {
	names := append(slices.Collect(maps.Keys(*commits)), c.Due())
	if !c.Share {
		names = append(names, c.Named()...)
	}
	missing, err := c.uncommitted(ctx, adm, *commits, names)
	if err != nil || len(missing) == 0 {
		return err
	}
	state, err := saved.Read(ctx, adm, c.State())
	if err != nil {
		return err
	}
	missing, err = c.uncommitted(ctx, adm, *commits, state.Topics())
	for _, p := range missing {
		if commit, isSaved := state.Commit(p.Topic, p.TopicID, p.Partition); isSaved {
			commits.Add(kadm.OffsetResponse{Offset: commit})
		}
	}
	return err
}

// uncommitted returns the partitions of the named topics that the group consumes and has no commit for.
func (c *Config) uncommitted(ctx context.Context, adm *cluster.Admin, commits kadm.OffsetResponses, names []string) (missing []kadm.Offset, _ error) {
	slices.Sort(names)
	existing, err := adm.DescribeTopics(ctx, slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !c.Consumes(name) })...)
	for name, topic := range existing {
		for number := range topic.Partitions {
			if !hasCommit(commits, name, number) {
				missing = append(missing, kadm.Offset{Topic: name, TopicID: topic.ID, Partition: number})
			}
		}
	}
	return missing, cluster.Wrap("describe the topics of "+c.Topic, err)
}
