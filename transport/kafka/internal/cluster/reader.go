package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/wait"
)

// Reader reads a fixed range of committed records from a topic, without a group. It is not
// safe for concurrent use.
type Reader struct {
	client *kgo.Client
	topic  string
	Next   map[int32]int64 // next offset of each partition that has more to read
	end    map[int32]int64
}

// Fetch limits of a Reader.
const (
	readerBytes          = 512 << 10
	readerPartitionBytes = 64 << 10
	readerRecords        = 1000 // per Read
	readerWait           = 250 * time.Millisecond
)

// Bounds are the log start offset and last stable offset of each partition of a topic.
type Bounds struct {
	TopicID    [16]byte
	Start, End map[int32]int64
}

// BoundsOf returns the bounds of a topic. They are empty if it does not exist.
func BoundsOf(ctx context.Context, adm *kadm.Client, topic string) (Bounds, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	b := Bounds{Start: map[int32]int64{}, End: map[int32]int64{}}
	found, err := adm.ListTopics(ctx, topic)
	if err != nil {
		return b, Wrap("describe topic "+topic, err)
	}
	switch err := found[topic].Err; {
	case err == kerr.UnknownTopicOrPartition:
		return b, nil
	case err != nil:
		return b, Wrap("describe topic "+topic, err)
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
		for _, err := range []error{start.Err, end.Err} {
			if err != nil {
				return b, Wrap(fmt.Sprintf("describe topic %s, partition %d", topic, number), err)
			}
		}
		b.Start[number], b.End[number] = start.Offset, end.Offset
	}
	return b, nil
}

// transactionWait limits the wait for open transactions.
const transactionWait = 2 * time.Second

// lastStableOffsets returns the last stable offsets. A broker confirms a commit before it writes
// the markers, so this waits briefly for open transactions: a read after a replay
// then sees all of it.
func lastStableOffsets(ctx context.Context, adm *kadm.Client, topic string) (kadm.ListedOffsets, error) {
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

// OpenReader opens the offsets [from, end) of each partition of a topic.
func (c *Config) OpenReader(b core.Binding, topic string, from, end map[int32]int64) (*Reader, error) {
	s := &Reader{topic: topic, Next: map[int32]int64{}, end: end}
	positions := map[int32]kgo.Offset{}
	for number, at := range from {
		if at < end[number] {
			s.Next[number], positions[number] = at, kgo.NewOffset().At(at)
		}
	}
	if len(positions) == 0 {
		return s, nil
	}
	var err error
	s.client, err = c.Client(b, "reader",
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: positions}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // the range may end with one
		kgo.FetchMaxBytes(readerBytes), kgo.FetchMaxPartitionBytes(readerPartitionBytes), kgo.FetchMaxWait(readerWait),
	)
	return s, err
}

// Close closes the reader's connections.
func (s *Reader) Close() {
	if s.client != nil {
		s.client.Close()
	}
}

// Read waits for records and returns those that are not control records, in partition
// order. It updates Next.
func (s *Reader) Read(ctx context.Context) ([]*kgo.Record, error) {
	reading, cancel := context.WithTimeout(ctx, AdminTimeout)
	defer cancel()
	fetches := s.client.PollRecords(reading, readerRecords)
	if err := s.pollError(ctx, fetches); err != nil {
		return nil, err
	}
	var records []*kgo.Record
	fetches.EachRecord(func(r *kgo.Record) {
		end, reads := s.end[r.Partition]
		if next, open := s.Next[r.Partition]; !reads || !open || r.Offset < next {
			return
		}
		if r.Offset < end && !r.Attrs.IsControl() {
			records = append(records, r)
		}
		if s.Next[r.Partition] = r.Offset + 1; r.Offset+1 >= end {
			s.Drop(r.Partition)
		}
	})
	return records, nil
}

// Heads returns the offset and timestamp of each partition's first record.
func (s *Reader) Heads(ctx context.Context) (map[int32]*kgo.Record, error) {
	heads := map[int32]*kgo.Record{}
	for len(s.Next) > 0 {
		records, err := s.Read(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			if heads[r.Partition] == nil {
				// Only the position and time are kept: a record retains its whole batch.
				heads[r.Partition] = &kgo.Record{Offset: r.Offset, Timestamp: r.Timestamp}
				s.Drop(r.Partition)
			}
		}
	}
	return heads, nil
}

// pollError returns the first error of a poll.
func (s *Reader) pollError(ctx context.Context, fetches kgo.Fetches) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	errs := fetches.Errors()
	switch {
	case len(errs) == 0:
		return nil
	case errs[0].Topic == "": // the poll timed out
		return fmt.Errorf("read topic %s: no records arrived from partitions %v within %s: %w",
			s.topic, slices.Sorted(maps.Keys(s.Next)), AdminTimeout, errs[0].Err)
	}
	return Wrap(fmt.Sprintf("read topic %s, partition %d", errs[0].Topic, errs[0].Partition), errs[0].Err)
}

// Drop ends the reading of a partition.
func (s *Reader) Drop(number int32) {
	delete(s.Next, number)
	s.Pause(number)
}

// Pause stops fetching a partition.
func (s *Reader) Pause(number int32) {
	s.client.PauseFetchPartitions(map[string][]int32{s.topic: {number}})
}

// Resume undoes Pause.
func (s *Reader) Resume(number int32) {
	s.client.ResumeFetchPartitions(map[string][]int32{s.topic: {number}})
}
