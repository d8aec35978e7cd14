package group

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/internal/base/wait"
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

// commitStartOffsets implements kafka.start. It commits the start offsets of the topics that are new
// to the group before this source joins. A partition without a commit is then newer than the group
// and must be read from its start.
//
// Only members may commit while the group has any. The offsets are then returned instead.
func commitStartOffsets(ctx context.Context, cfg *queue.Config, jobTopics []string) (uncommitted startOffsets, err error) {
	if !cfg.SkipsPast() {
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
		ends, err := skippingCommits(ctx, adm, cfg, names)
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

// topicsToSkip returns those of the job topics that the group does not read from their beginning.
func topicsToSkip(ctx context.Context, adm *cluster.Admin, cfg *queue.Config, jobTopics []string) ([]string, error) {
	positions, err := cfg.Positions(ctx, adm)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(jobTopics), func(name string) bool { return !cfg.StartsLate(name, positions) }), nil
}

// skippingCommits returns the commits for kafka.start, and logs how many records they skip.
func skippingCommits(ctx context.Context, adm *cluster.Admin, cfg *queue.Config, names []string) (kadm.Offsets, error) {
	ends, err := cfg.StartOffsets(ctx, adm, names...)
	if err != nil {
		return nil, err
	}
	commits := kadm.Offsets{}
	ends.Each(func(end kadm.ListedOffset) {
		metadata, _ := (&offsets.Metadata{}).Encode(end.Offset)
		if cfg.StartTime != nil { // The epoch is that of the record, which a reader has yet to see.
			end.LeaderEpoch = -1
		}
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
