package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// Reader reads a fixed range of committed records from a topic, without a group. It is not
// safe for concurrent use.
type Reader struct {
	adm    *Admin
	topic  string
	Next   map[int32]int64 // next offset of each partition that has more to read
	end    map[int32]int64
	paused map[int32]bool
	// fetched has the records of each partition that Read has not returned yet.
	fetched map[int32]chunk
}

// chunk is the result of fetching one partition.
type chunk struct {
	records []*kgo.Record
	// next is the offset to fetch next. After compaction or an aborted transaction, it may lie beyond the records.
	next int64
}

const maxRecordsPerRead = 1000

// NewReader returns a reader of the offsets [from, end) of each partition of a topic.
func (a *Admin) NewReader(topic string, from, end map[int32]int64) *Reader {
	s := &Reader{adm: a, topic: topic, Next: map[int32]int64{}, end: end, paused: map[int32]bool{}, fetched: map[int32]chunk{}}
	for number, at := range from {
		s.Next[number] = at
		s.advance(number, at)
	}
	return s
}

// Read waits for records and returns those that are not control records, in partition
// order. It updates Next.
func (s *Reader) Read(ctx context.Context) (records []*kgo.Record, err error) {
	if err := s.awaitChunks(ctx); err != nil {
		return nil, err
	}
	for number, c := range s.fetched {
		taken := min(len(c.records), maxRecordsPerRead-len(records))
		for _, r := range c.records[:taken] {
			if r.Offset < s.end[number] && !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
		if taken < len(c.records) {
			s.fetched[number] = chunk{c.records[taken:], c.next}
			s.advance(number, c.records[taken].Offset)
			break
		}
		delete(s.fetched, number)
		s.advance(number, c.next)
	}
	return records, nil
}

func (s *Reader) advance(number int32, next int64) {
	s.Next[number] = next
	if next >= s.end[number] {
		s.Drop(number)
	}
}

// awaitChunks fetches until a partition has progressed. It waits out a leader election.
func (s *Reader) awaitChunks(ctx context.Context) error {
	reading, cancel := WithTimeout(ctx)
	defer cancel()
	for len(s.fetched) == 0 && ctx.Err() == nil {
		err := s.fetch(reading)
		if len(s.fetched) > 0 || ctx.Err() != nil {
			break
		}
		if err != nil && !mayPass(err) {
			return WrapNeeding("READ", "read topic "+s.topic, err)
		}
		hasTimeLeft := wait.Sleep(reading, MetadataMinAge)
		if !hasTimeLeft && ctx.Err() == nil {
			return fmt.Errorf("read topic %s: no records arrived from partitions %v within %s: %w",
				s.topic, slices.Sorted(maps.Keys(s.Next)), AdminTimeout, cmp.Or(err, reading.Err()))
		}
	}
	return context.Cause(ctx)
}

// errNoResponse marks a fetch that a broker did not answer.
var errNoResponse = errors.New("its leader does not respond")

func mayPass(err error) bool {
	return kerr.IsRetriable(err) || IsAny(err, errNoResponse, context.DeadlineExceeded, kerr.OffsetOutOfRange, kerr.FencedLeaderEpoch)
}

// fetch asks one leader after the other until one has records. It returns one of the errors.
func (s *Reader) fetch(ctx context.Context) error {
	described, err := s.adm.ListTopics(ctx, s.topic)
	topic := described[s.topic]
	err = cmp.Or(err, topic.Err)
	if err != nil {
		return err
	}
	byLeader := map[int32][]Position{}
	for number, next := range s.Next {
		p, exists := topic.Partitions[number]
		if exists && p.Leader >= 0 && !s.paused[number] {
			byLeader[p.Leader] = append(byLeader[p.Leader], Position{s.topic, topic.ID, number, p.Leader, p.LeaderEpoch, next})
		}
	}
	for leader, positions := range byLeader {
		if len(s.fetched) == 0 {
			err = cmp.Or(s.fetchFrom(ctx, leader, positions), err)
		}
	}
	return err
}

func (s *Reader) fetchFrom(ctx context.Context, leader int32, positions []Position) error {
	resp, err := NewFetch(positions).RequestWith(ctx, s.adm.Raw.Broker(int(leader)))
	if err != nil {
		return fmt.Errorf("%w: %w", errNoResponse, err)
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	decompressor := NewDecompressor()
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			err = cmp.Or(s.keep(ctx, &topic.Partitions[i], decompressor), err)
		}
	}
	return err
}

// keep stores what a broker has returned for a partition, if that is any progress.
func (s *Reader) keep(ctx context.Context, fetched *kmsg.FetchResponseTopicPartition, decompressor *Decompressor) error {
	number := fetched.Partition
	offset, open := s.Next[number]
	records, next, err := Position{Topic: s.topic, Partition: number, Offset: offset}.Decode(fetched, decompressor)
	if errors.Is(err, kerr.OffsetOutOfRange) { // retention may have deleted the records meanwhile
		starts, _ := s.adm.ListStartOffsets(ctx, s.topic)
		next = starts[s.topic][number].Offset
	}
	if open && next > offset {
		s.fetched[number] = chunk{records, next}
	}
	if err != nil {
		return fmt.Errorf("partition %d: %w", number, err)
	}
	return nil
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

// SkipTo passes over the records of a partition before an offset, unless they are fetched already.
func (s *Reader) SkipTo(number int32, offset int64) {
	next, isOpen := s.Next[number]
	if isOpen && offset > max(next, s.fetched[number].next) {
		delete(s.fetched, number)
		s.advance(number, offset)
	}
}

// Drop ends the reading of a partition.
func (s *Reader) Drop(number int32) {
	delete(s.Next, number)
	delete(s.fetched, number)
}

// Pause stops fetching a partition.
func (s *Reader) Pause(number int32) { s.paused[number] = true }

// Resume undoes Pause.
func (s *Reader) Resume(number int32) { delete(s.paused, number) }
