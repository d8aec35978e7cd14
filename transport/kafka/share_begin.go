package kafka

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// beginLatest makes it durable that the share group begins at the end of the topic, and
// returns what its config must say of partitions that are yet to come; "" = anything. By
// itself the broker stores where a partition begins with the first answer alone: a group
// that ends before that would begin at the end again, and not run what has come meanwhile.
// So the end is stored before the first member joins, after which the broker allows it no
// more; and then the config says earliest: all that partitions have that come later came
// after the group.
func (t topology) beginLatest(ctx context.Context, adm *kadm.Client, log *slog.Logger, reset string) (Start, error) {
	open, exists, err := t.unbegun(ctx, adm)
	has := len(open) == 0 || exists && reset == string(StartEarliest)
	switch passive := t.options.Declare == DeclarePassive; {
	case err != nil:
		return "", err
	case passive && has:
		return "", nil
	case passive:
		return "", core.Setupf("share group %s has no offset for partitions %v of topic %s, so that with start latest jobs could be skipped at each start: "+
			"store one while the group has no members (kafka-share-groups.sh --group %s --topic %s --reset-offsets --to-latest --execute), or set kafka.declare: auto", t.Group, open, t.Topic, t.Group, t.Topic)
	case has:
		return StartEarliest, nil
	}
	err = t.beginAtEnd(ctx, adm, log, open)
	if !errors.Is(err, kerr.NonEmptyGroup) {
		return StartEarliest, cluster.Wrap("store where share group "+t.Group+" begins", err)
	}
	open, _, err = t.unbegun(ctx, adm)
	if err != nil || len(open) == 0 { // another process was quicker
		return StartEarliest, err
	}
	log.Warn("kafka.share", "group", t.Group, "partitions", open,
		"hint", "the group has members of another program and no offset for these partitions: until a job of each is done, the group begins at the end again when all members start anew; stop them all once")
	return StartLatest, nil
}

// unbegun are the partitions of the jobs' topic of which the group's coordinator does not
// know where to begin, and whether it knows the group.
func (t topology) unbegun(ctx context.Context, adm *kadm.Client) (open []int32, exists bool, err error) {
	doing := "look where share group " + t.Group + " begins"
	details, err := adm.ListTopics(ctx, t.Topic)
	if err == nil {
		err = details[t.Topic].Err
	}
	if err != nil {
		return nil, false, cluster.Wrap(doing, err)
	}
	stored, err := t.sharedOffsets(ctx, adm)
	if err != nil {
		return nil, false, cluster.Wrap(doing, err)
	}
	for number := range details[t.Topic].Partitions {
		if of, known := stored[t.Topic][number]; !known || of.Err != nil || of.StartOffset < 0 {
			open = append(open, number)
		}
	}
	slices.Sort(open)
	return open, stored != nil, nil
}

// beginAtEnd stores that the group begins at the end of partitions.
func (t topology) beginAtEnd(ctx context.Context, adm *kadm.Client, log *slog.Logger, partitions []int32) error {
	ends, err := adm.ListCommittedOffsets(ctx, t.Topic)
	if err != nil {
		return err
	}
	offsets := kadm.Offsets{}
	for _, number := range partitions {
		end, told := ends.Lookup(t.Topic, number)
		switch {
		case end.Err != nil:
			return end.Err
		case !told: // a partition that is this moment added
			return kerr.UnknownTopicOrPartition
		}
		offsets.AddOffset(t.Topic, number, end.Offset, -1)
	}
	if err := t.warnSkipped(ctx, adm, log, offsets); err != nil {
		return err
	}
	return t.storeStart(ctx, adm, offsets)
}

// beginEarliest stores the first offset of each partition for a new share group. Brokers
// apply share.auto.offset.reset some time after confirming it, and a member that fetches
// before then would start at the end and skip the waiting jobs.
func (t topology) beginEarliest(ctx context.Context, adm *kadm.Client) error {
	open, _, err := t.unbegun(ctx, adm)
	if err != nil || len(open) == 0 {
		return err
	}
	starts, err := adm.ListStartOffsets(ctx, t.Topic)
	if err != nil {
		return err
	}
	offsets := starts.Offsets()
	offsets.KeepFunc(func(o kadm.Offset) bool { return o.At >= 0 && slices.Contains(open, o.Partition) })
	return t.storeStart(ctx, adm, offsets)
}

// storeStart fails with kerr.NonEmptyGroup once the group has a member.
func (t topology) storeStart(ctx context.Context, adm *kadm.Client, offsets kadm.Offsets) error {
	return cluster.RetryCoordinator(ctx, func() error {
		stored, err := adm.AlterShareGroupOffsets(ctx, t.Group, offsets)
		return cmp.Or(err, stored.Error())
	})
}
