package testkafka

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Records reads a whole topic with read_committed, ordered by partition and offset. It waits
// briefly for open transactions.
func (a *Access) Records(t testing.TB, topic string) []*kgo.Record {
	t.Helper()
	var span span
	a.do(t, "read the ends of topic "+topic, func(ctx context.Context, client *kgo.Client) (err error) {
		span, err = spanOf(ctx, kadm.NewClient(client), topic)
		return err
	})
	if len(span.unread) == 0 {
		return nil
	}
	var records []*kgo.Record
	a.do(t, "read topic "+topic, func(ctx context.Context, client *kgo.Client) error {
		for len(span.unread) > 0 {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if r.Offset >= span.unread[r.Partition]-1 {
					delete(span.unread, r.Partition)
				}
				if !r.Attrs.IsControl() {
					records = append(records, r)
				}
			})
		}
		return nil
	},
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: span.from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // the log may end with a transaction marker
	)
	slices.SortFunc(records, func(x, y *kgo.Record) int {
		return cmp.Or(cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset))
	})
	return records
}

// span holds the offset ranges of a topic's non-empty partitions.
type span struct {
	from map[int32]kgo.Offset
	// unread has the end offset of each partition that is not read to its end.
	unread map[int32]int64
}

func spanOf(ctx context.Context, admin *kadm.Client, topic string) (span, error) {
	s := span{map[int32]kgo.Offset{}, map[int32]int64{}}
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return s, err
	}
	ends, err := lastStableOffsets(ctx, admin, topic)
	if err != nil {
		return s, err
	}
	for partition, end := range ends[topic] {
		start := starts[topic][partition]
		if err := cmp.Or(start.Err, end.Err); err != nil {
			return s, err
		}
		if start.Offset < end.Offset {
			s.from[partition], s.unread[partition] = kgo.NewOffset().At(start.Offset), end.Offset
		}
	}
	return s, nil
}

// transactionWait limits the wait for open transactions.
const transactionWait = 3 * time.Second

// lastStableOffsets waits for open transactions, because a broker confirms a commit before it
// writes the markers.
func lastStableOffsets(ctx context.Context, admin *kadm.Client, topic string) (kadm.ListedOffsets, error) {
	all, err := admin.ListEndOffsets(ctx, topic)
	for until := time.Now().Add(transactionWait); err == nil; err = pause(ctx) {
		var ends kadm.ListedOffsets
		ends, err = admin.ListCommittedOffsets(ctx, topic)
		if err != nil {
			break
		}
		open := false
		ends.Each(func(end kadm.ListedOffset) {
			last, _ := all.Lookup(topic, end.Partition)
			open = open || end.Offset < last.Offset
		})
		if !open || time.Now().After(until) {
			return ends, nil
		}
	}
	return nil, err
}
