package retention

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// readers has the first unfinished offset of each group that reads a topic, by partition. A group has finished nothing
// in a partition that it lacks.
type readers map[string]map[int32]int64

// add notes a reader without a position.
func (r readers) add(groups ...string) {
	for _, group := range groups {
		if r[group] == nil {
			r[group] = map[int32]int64{}
		}
	}
}

// place sets a position, unless the group has one in that partition.
func (r readers) place(group string, partition int32, offset int64) {
	r.add(group)
	if _, isPlaced := r[group][partition]; !isPlaced {
		r[group][partition] = offset
	}
}

// readersOf returns an error unless it has seen every group. A retry topic has no reader but the process's own group.
func readersOf(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, topic kadm.TopicDetail) (readers, error) {
	r := readers{}
	if cfg.IsRetry(topic.Topic) {
		return r, nil
	}
	groups, err := listAllGroups(ctx, adm)
	if err != nil {
		return nil, cluster.Wrap("list all groups", err)
	}
	if err := r.addCommits(ctx, adm, groups, topic.Topic); err != nil {
		return nil, cluster.Wrap("fetch the offsets of all groups", err)
	}
	r.add(cfg.Owner().PeersOn(topic.Topic)...)
	return r, r.addSaved(ctx, adm, groups, topic)
}

// listAllGroups checks the permission first, because a broker leaves out the groups that the user may not describe.
func listAllGroups(ctx context.Context, adm *cluster.Admin) (kadm.ListedGroups, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, adm.Raw)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(kadm.DecodeACLOperations(resp.ClusterAuthorizedOperations), kadm.OpDescribe) {
		return nil, cmp.Or[error](kerr.ErrorForCode(resp.ErrorCode), kerr.ClusterAuthorizationFailed)
	}
	return adm.ListGroups(ctx)
}

func (r readers) addCommits(ctx context.Context, adm *cluster.Admin, groups kadm.ListedGroups, topic string) error {
	var consumerGroups []string
	for name, group := range groups {
		if !strings.EqualFold(group.GroupType, "share") {
			consumerGroups = append(consumerGroups, name)
			continue
		}
		starts, err := cluster.ShareOffsets(ctx, adm, name)
		if err != nil {
			return err
		}
		for number, start := range starts[topic] {
			if start.Err != nil {
				return start.Err
			}
			r.place(name, number, start.StartOffset)
		}
	}
	for name, group := range adm.FetchManyOffsets(ctx, consumerGroups...) {
		if group.Err != nil && !errors.Is(group.Err, kerr.GroupIDNotFound) {
			return group.Err
		}
		for number, commit := range group.Fetched[topic] {
			if commit.Err != nil {
				return commit.Err
			}
			if commit.At >= 0 {
				r.place(name, number, commit.At)
			}
		}
	}
	return nil
}

// addSaved adds the groups of this driver that have no commits: those whose offsets have expired, and the subscribers
// that a config names and that have yet to start.
func (r readers) addSaved(ctx context.Context, adm *cluster.Admin, groups kadm.ListedGroups, topic kadm.TopicDetail) error {
	// The list leaves out the topics that the user may not describe, but a question for any name shows that.
	probe := topic.Topic + ".any" + topics.StateSuffix
	described, err := adm.DescribeTopics(ctx, probe)
	if err := cmp.Or(err, described[probe].Err); errors.Is(err, kerr.TopicAuthorizationFailed) {
		return cluster.WrapNeeding("DESCRIBE", "look for the state topics of other groups", err)
	}
	names, err := adm.AllTopics(ctx, 0)
	if err != nil {
		return cluster.Wrap("list topics", err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, topics.StateSuffix) {
			continue
		}
		// A subscriber, or a process with a list or a pattern, names its topics after another queue. While it runs, it
		// has commits in each topic that it reads.
		isOfQueue := strings.Contains("."+name, "."+topic.Topic+".")
		if !isOfQueue && r.runsElsewhere(groups, name) {
			continue
		}
		state, err := saved.Read(ctx, adm, name)
		if err == nil {
			r.addState(state, name, topic)
		} else if isOfQueue || !secret.IsDenied(err) {
			return err
		}
	}
	return nil
}

// runsElsewhere reports whether the group of a state topic has members, and is not among the readers.
func (r readers) runsElsewhere(groups kadm.ListedGroups, stateTopic string) bool {
	for name, group := range groups {
		if group.State == "Stable" && r[name] == nil && strings.HasSuffix(stateTopic, "."+name+topics.StateSuffix) {
			return true
		}
	}
	return false
}

func (r readers) addState(state *saved.State, stateTopic string, topic kadm.TopicDetail) {
	owner := cmp.Or(state.Owner, &saved.Owner{Group: strings.TrimSuffix(stateTopic, topics.StateSuffix)})
	if owner.Names(topic.Topic) {
		r.add(owner.Group)
		r.add(owner.PeersOn(topic.Topic)...)
	} else if owner.Topic != "" { // A position is left from an earlier subscription.
		return
	}
	for number := range topic.Partitions {
		if commit, isSaved := state.Commit(topic.Topic, topic.ID, number); isSaved {
			r.place(owner.Group, number, commit.At)
		}
	}
}
