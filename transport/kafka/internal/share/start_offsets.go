package share

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// startOffsets stores the start offsets of a new share group, which the broker allows only while
// the group has no members. share.auto.offset.reset alone could skip jobs with either value.
type startOffsets struct {
	*queue.Config
	adm *cluster.Admin
}

// Values of share.auto.offset.reset.
const (
	resetEarliest = "earliest"
	resetLatest   = "latest"
)

// initialize takes the current value of share.auto.offset.reset and returns the required one.
func (s startOffsets) initialize(ctx context.Context, reset string) (string, error) {
	if s.StartLatest {
		return s.initLatest(ctx, reset)
	}
	if reset != resetEarliest && s.Declare == topics.DeclareAuto {
		if err := s.initEarliest(ctx); err != nil && !errors.Is(err, kerr.NonEmptyGroup) {
			s.Binding.Logger.Warn("kafka.share", "group", s.Group, "error", err, "hint", "the start offsets were not stored; the group relies on "+configOffsetReset)
		}
	}
	return resetEarliest, nil
}

// initEarliest stores the log start offsets. Brokers apply share.auto.offset.reset some time after
// confirming it, and a member that fetches before then would start at the end.
func (s startOffsets) initEarliest(ctx context.Context) error {
	missing, _, err := s.uninitialized(ctx)
	if err != nil || len(missing) == 0 {
		return err
	}
	listed, err := s.adm.ListStartOffsets(ctx, missing.Topics()...)
	if err != nil {
		return err
	}
	starts := listed.Offsets()
	starts.KeepFunc(func(o kadm.Offset) bool { return o.At >= 0 && missing.Lookup(o.Topic, o.Partition) })
	return s.store(ctx, starts)
}

// initLatest stores the end offsets. The broker persists a start offset only with the first
// acknowledgement, so a group that restarts before then would skip to the end again. Afterwards
// the config must be earliest, because all records of an added partition are newer than the group.
func (s startOffsets) initLatest(ctx context.Context, reset string) (string, error) {
	missing, exists, err := s.uninitialized(ctx)
	initialized := len(missing) == 0 || (exists && reset == resetEarliest)
	switch passive := s.Declare == topics.DeclarePassive; {
	case err != nil:
		return "", err
	case passive && initialized:
		return reset, nil
	case passive:
		first := missing.Sorted()[0]
		return "", core.SetupKeyf("kafka.start", "share group %s has no offset for partitions %v of topic %s, so every start with kafka.start: latest could skip jobs: "+
			"run kafka-share-groups.sh --group %[1]s --topic %[3]s --reset-offsets --to-latest --execute while the group has no members, or set kafka.declare: auto", s.Group, first.Partitions, first.Topic)
	case initialized:
		return resetEarliest, nil
	}
	if err := s.storeEnds(ctx, missing); !errors.Is(err, kerr.NonEmptyGroup) {
		return resetEarliest, cluster.Wrap("store the start offsets of share group "+s.Group, err)
	}
	missing, _, err = s.uninitialized(ctx)
	if err != nil || len(missing) == 0 { // another worker stored them first
		return resetEarliest, err
	}
	s.Binding.Logger.Warn("kafka.share", "group", s.Group, "partitions", missing.Sorted(),
		"hint", "the group has members of another program and no offset for these partitions: until each has a finished job, a restart of all members skips to the end again; stop them all once, so that the offsets can be stored")
	return resetLatest, nil
}

// uninitialized returns the partitions without a start offset, and whether the group exists.
func (s startOffsets) uninitialized(ctx context.Context) (missing kadm.TopicsSet, exists bool, err error) {
	op := "describe the offsets of share group " + s.Group
	details, err := s.adm.DescribeTopics(ctx, s.Named()...)
	names := s.JobTopics(details)
	for _, name := range names {
		err = cmp.Or(err, details[name].Err)
	}
	if err != nil {
		return nil, false, cluster.Wrap(op, err)
	}
	stored, err := cluster.ShareOffsets(ctx, s.adm, s.Group)
	if err != nil {
		return nil, false, cluster.Wrap(op, err)
	}
	for _, name := range names {
		for number := range details[name].Partitions {
			if o, ok := stored[name][number]; !ok || o.Err != nil || o.StartOffset < 0 {
				missing.Add(name, number)
			}
		}
	}
	return missing, stored != nil, nil
}

// storeEnds stores the last stable offsets of the given partitions.
func (s startOffsets) storeEnds(ctx context.Context, partitions kadm.TopicsSet) error {
	listed, err := s.adm.ListCommittedOffsets(ctx, partitions.Topics()...)
	if err != nil {
		return err
	}
	ends := kadm.Offsets{}
	for topic, numbers := range partitions {
		for number := range numbers {
			end, ok := listed.Lookup(topic, number)
			if !ok || end.Err != nil { // a partition that has just been added may not be listed
				return cmp.Or[error](end.Err, kerr.UnknownTopicOrPartition)
			}
			ends.AddOffset(topic, number, end.Offset, -1)
		}
	}
	if err := s.WarnSkipped(ctx, s.adm, ends); err != nil {
		return err
	}
	return s.store(ctx, ends)
}

// store fails with kerr.NonEmptyGroup once the group has a member.
func (s startOffsets) store(ctx context.Context, starts kadm.Offsets) error {
	return cluster.RetryCoordinator(ctx, func() error {
		stored, err := s.adm.AlterShareGroupOffsets(ctx, s.Group, starts)
		return cmp.Or(err, stored.Error())
	})
}
