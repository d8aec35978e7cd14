package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// Bounds are the log start offset and last stable offset of each partition of a topic.
type Bounds struct {
	TopicID    [16]byte
	Start, End map[int32]int64
}

// BoundsOf returns the bounds of a topic. They are empty if it does not exist.
func BoundsOf(ctx context.Context, adm *Admin, topic string) (Bounds, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	b := Bounds{Start: map[int32]int64{}, End: map[int32]int64{}}
	found, err := adm.DescribeTopics(ctx, topic)
	if err != nil {
		return b, WrapNeeding("DESCRIBE", "describe topic "+topic, err)
	}
	switch err := found[topic].Err; {
	case err == kerr.UnknownTopicOrPartition:
		return b, nil
	case err != nil:
		return b, WrapNeeding("DESCRIBE", "describe topic "+topic, err)
	}
	b.TopicID = found[topic].ID
	starts, err := adm.ListStartOffsets(ctx, topic)
	if err != nil {
		return b, Wrap("list the start offsets of topic "+topic, err)
	}
	ends, err := lastStableOffsets(ctx, adm, topic)
	if err != nil {
		return b, Wrap("list the end offsets of topic "+topic, err)
	}
	for number := range found[topic].Partitions {
		start, end := starts[topic][number], ends[topic][number]
		if err := cmp.Or(start.Err, end.Err); err != nil {
			return b, Wrap(fmt.Sprintf("describe topic %s, partition %d", topic, number), err)
		}
		b.Start[number] = start.Offset
		b.End[number] = end.Offset
	}
	return b, nil
}

// transactionWait limits the wait for open transactions.
const transactionWait = 2 * time.Second

// lastStableOffsets returns the last stable offsets. A broker confirms a commit before it writes
// the markers, so this waits briefly for open transactions: a read after a replay
// then sees all of it.
func lastStableOffsets(ctx context.Context, adm *Admin, topic string) (kadm.ListedOffsets, error) {
	all, err := adm.ListEndOffsets(ctx, topic)
	if err != nil {
		return nil, err
	}
	for until := time.Now().Add(transactionWait); ; {
		ends, err := adm.ListCommittedOffsets(ctx, topic)
		if err != nil {
			return nil, err
		}
		open := false
		ends.Each(func(end kadm.ListedOffset) {
			last, _ := all.Lookup(topic, end.Partition)
			open = open || end.Offset < last.Offset
		})
		if !open || time.Now().After(until) || !wait.Sleep(ctx, 5*time.Millisecond) {
			return ends, nil
		}
	}
}
