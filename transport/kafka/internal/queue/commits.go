package queue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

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
	savedErr := c.addSaved(ctx, adm, &commits)
	if savedErr != nil && !secret.IsDenied(savedErr) {
		return nil, savedErr
	}
	if err := c.addRemembered(ctx, adm, &commits); err != nil {
		return nil, err
	}
	// The role of an operator need not read the state topic while the group has its offsets.
	if savedErr != nil && c.mayHaveLostCommits(ctx, adm, commits) {
		return nil, fmt.Errorf("%w: %w", ErrCommitsHidden, savedErr)
	}
	return commits, nil
}

// ErrCommitsHidden is the error of Commits for a user who cannot tell a new group from one whose offsets have expired.
var ErrCommitsHidden = errors.New("only the state topic can have the group's offsets")

// mayHaveLostCommits reports whether a worker has run, and a job topic has records but no commit. It is true in doubt.
func (c *Config) mayHaveLostCommits(ctx context.Context, adm *cluster.Admin, commits kadm.OffsetResponses) bool {
	unplaced := slices.DeleteFunc(slices.Clone(c.Named()), func(name string) bool { return len(commits[name]) > 0 })
	isPatternUnplaced := c.Pattern != nil && len(commits) == 0
	if c.Share || (len(unplaced) == 0 && !isPatternUnplaced) {
		return false
	}
	ends, err := adm.ListEndOffsets(ctx, append([]string{c.State()}, unplaced...)...)
	if err != nil {
		return true
	}
	mayHaveRecords := map[string]bool{}
	ends.Each(func(end kadm.ListedOffset) {
		isInDoubt := end.Err != nil && !errors.Is(end.Err, kerr.UnknownTopicOrPartition)
		mayHaveRecords[end.Topic] = mayHaveRecords[end.Topic] || end.Offset > 0 || isInDoubt
	})
	hasJobs := isPatternUnplaced || slices.ContainsFunc(unplaced, func(name string) bool { return mayHaveRecords[name] })
	return hasJobs && mayHaveRecords[c.State()]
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
	return missing, cluster.WrapNeeding("DESCRIBE", "describe the topics of "+c.Topic, err)
}
