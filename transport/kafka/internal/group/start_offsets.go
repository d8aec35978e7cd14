package group

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/internal/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// startOffsets are the positions of partitions that have no commit and are not read from their start.
type startOffsets map[topicPartition]startOffset

type startOffset struct {
	topicID [16]byte // a recreated topic is read from its start
	at      int64
}

// commitStartOffsets implements start: latest. It commits the end offsets of the topics that are new
// to the group before this source joins. A partition without a commit is then newer than the group
// and must be read from its start.
//
// Only members may commit while the group has any. The offsets are then returned instead.
func commitStartOffsets(ctx context.Context, cfg *queue.Config, jobTopics []string) (uncommitted startOffsets, err error) {
	if !cfg.StartLatest {
		return nil, nil
	}
	err = cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error {
		names, err := topicsToSkip(ctx, adm, cfg, jobTopics)
		for kerr.IsRetriable(err) && wait.Sleep(ctx, cluster.MetadataMinAge) { // a new cluster has no coordinator yet
			names, err = topicsToSkip(ctx, adm, cfg, jobTopics)
		}
		if err != nil || len(names) == 0 {
			return err
		}
		ends, err := endOffsets(ctx, adm, cfg, names)
		if err != nil {
			return err
		}
		err = adm.CommitAllOffsets(ctx, cfg.Group, ends)
		if !errors.Is(err, kerr.UnknownMemberID) {
			return err
		}
		details, err := adm.DescribeTopics(ctx, names...)
		uncommitted = startOffsets{}
		ends.Each(func(end kadm.Offset) {
			uncommitted[topicPartition{end.Topic, end.Partition}] = startOffset{details[end.Topic].ID, end.At}
		})
		return cmp.Or(err, details.Error())
	})
	return uncommitted, cluster.Wrap("commit the start offsets of group "+cfg.Group, err)
}

// topicsToSkip returns those of the job topics that the group starts to read at their end.
func topicsToSkip(ctx context.Context, adm *cluster.Admin, cfg *queue.Config, jobTopics []string) ([]string, error) {
	positions, err := cfg.Positions(ctx, adm)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(jobTopics), func(name string) bool { return !cfg.StartsAtEnd(name, positions) }), nil
}

// endOffsets returns commits that skip all records of the topics, and logs how many those are.
func endOffsets(ctx context.Context, adm *cluster.Admin, cfg *queue.Config, names []string) (kadm.Offsets, error) {
	ends, err := adm.ListEndOffsets(ctx, names...)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}
	commits := kadm.Offsets{}
	ends.Each(func(end kadm.ListedOffset) {
		metadata, _ := (&offsets.Metadata{}).Encode(end.Offset)
		commits.Add(kadm.Offset{Topic: end.Topic, Partition: end.Partition, At: end.Offset, LeaderEpoch: end.LeaderEpoch, Metadata: metadata})
	})
	return commits, cfg.WarnSkipped(ctx, adm, commits)
}

// of returns where a partition without a commit starts.
func (starts startOffsets) of(tp topicPartition, log logState) int64 {
	if start, ok := starts[tp]; ok && start.topicID == log.topicID {
		return min(max(start.at, log.start), log.end)
	}
	return log.start
}
