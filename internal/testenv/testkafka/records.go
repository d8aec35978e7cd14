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

// Records reads all that is committed on the topic, ordered by partition and offset. It
// waits a while for open transactions.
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
		kgo.KeepControlRecords(), // markers of transactions have offsets too, and the last may be one
	)
	slices.SortFunc(records, func(x, y *kgo.Record) int {
		return cmp.Or(cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset))
	})
	return records
}

// span is what there is to read of a topic's partitions, empty ones left out.
type span struct {
	from   map[int32]kgo.Offset
	unread map[int32]int64 // the offset behind the last
}

func spanOf(ctx context.Context, admin *kadm.Client, topic string) (span, error) {
	s := span{map[int32]kgo.Offset{}, map[int32]int64{}}
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return s, err
	}
	ends, err := settledEnds(ctx, admin, topic)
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

// settlePatience is how long Records waits for the end of open transactions.
const settlePatience = 3 * time.Second

// settledEnds are the offsets behind the last committed records. A commit is answered
// before its records are marked: so what is open is waited for, a while.
func settledEnds(ctx context.Context, admin *kadm.Client, topic string) (kadm.ListedOffsets, error) {
	all, err := admin.ListEndOffsets(ctx, topic)
	for until := time.Now().Add(settlePatience); err == nil; err = pause(ctx) {
		var ends kadm.ListedOffsets
		if ends, err = admin.ListCommittedOffsets(ctx, topic); err != nil {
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
