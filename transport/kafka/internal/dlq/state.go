package dlq

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// snapshot is the content of the state topic. Only partition 0 is used, and the last value
// of each key counts:
//
//	"3"     version, topic id, leader epoch, low     partition 3 is marked below low
//	"3/17"  version, topic id, leader epoch, bitmap  offsets [17*8192, 18*8192) of partition 3
//
// Blocks below low get a tombstone. The topic id and leader epoch invalidate marks after
// the dead-letter topic is recreated or truncated.
type snapshot struct {
	// bounds has the start and end offsets of the dead-letter topic.
	bounds cluster.Bounds
	parts  map[int32]*marks
}

const (
	stateVersion   = 1
	stateHeader    = 1 + 16 + 4
	statePartition = 0
)

// readState reads the current bounds and marks.
func (l *Store) readState(ctx context.Context, adm *cluster.Admin) (*snapshot, error) {
	dead, err := cluster.BoundsOf(ctx, adm, l.Dead())
	if err != nil {
		return nil, err
	}
	return l.readStateOf(ctx, adm, dead)
}

// readStateOf reads the marks that belong to the given bounds of the dead topic.
func (l *Store) readStateOf(ctx context.Context, adm *cluster.Admin, dead cluster.Bounds) (*snapshot, error) {
	s := &snapshot{bounds: dead, parts: map[int32]*marks{}}
	for number := range dead.Start {
		s.parts[number] = newMarks()
	}
	if len(s.parts) == 0 {
		return s, nil
	}
	stateBounds, err := cluster.BoundsOf(ctx, adm, l.DeadState())
	if err != nil {
		return nil, err
	}
	if err := l.readMarks(ctx, adm, stateBounds, s); err != nil {
		return nil, err
	}
	if err := l.dropTruncated(ctx, adm, s); err != nil {
		return nil, err
	}
	for number, m := range s.parts {
		m.advance(dead.Start[number])
	}
	return s, nil
}

// readMarks reads the state topic into s.
func (l *Store) readMarks(ctx context.Context, adm *cluster.Admin, stateBounds cluster.Bounds, s *snapshot) error {
	only := map[int32]int64{}
	if start, exists := stateBounds.Start[statePartition]; exists {
		only[statePartition] = start
	}
	source := adm.NewReader(l.DeadState(), only, stateBounds.End)
	for len(source.Next) > 0 {
		records, err := source.Read(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			if err := s.apply(r); err != nil {
				return fmt.Errorf("read topic %s: %w", l.DeadState(), err)
			}
		}
	}
	return nil
}

// apply applies one state record. It ignores partitions and topics that no longer exist.
func (s *snapshot) apply(r *kgo.Record) error {
	part, number, isBlock := strings.Cut(string(r.Key), "/")
	partition, err := strconv.ParseInt(part, 10, 32)
	m := s.parts[int32(partition)]
	if err != nil || m == nil {
		return nil
	}
	n := int64(0)
	if isBlock {
		n, err = strconv.ParseInt(number, 10, 64)
		if err != nil {
			return nil
		}
	}
	switch {
	case len(r.Value) == 0:
		delete(m.blocks, n)
		return nil
	case r.Value[0] != stateVersion:
		return fmt.Errorf("offset %d has the unknown state format %d: use the release that wrote it", r.Offset, r.Value[0])
	case len(r.Value) < stateHeader, [16]byte(r.Value[1:]) != s.bounds.TopicID:
		return nil
	}
	epoch, body := int32(binary.BigEndian.Uint32(r.Value[17:])), r.Value[stateHeader:]
	switch {
	case isBlock && len(body) == BlockSize/8:
		m.blocks[n] = &block{bits: [BlockSize / 8]byte(body), epoch: epoch}
	case !isBlock && len(body) == 8:
		m.low = int64(binary.BigEndian.Uint64(body))
		m.epoch = epoch
	}
	return nil
}

// dropTruncated forgets marks of records that a partition's log has lost.
func (l *Store) dropTruncated(ctx context.Context, adm *cluster.Admin, s *snapshot) error {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	topic := l.Dead()
	for number, m := range s.parts {
		ends := map[int32]int64{}
		for _, epoch := range m.epochs() {
			ends[epoch] = math.MaxInt64
			if epoch < 0 {
				continue
			}
			var request kadm.OffsetForLeaderEpochRequest
			request.Add(topic, number, epoch)
			responses, err := adm.OffsetForLeaderEpoch(ctx, request)
			if err != nil {
				return cluster.Wrap("list the leader epoch offsets of topic "+topic, err)
			}
			if a := responses[topic][number]; a.Err == nil && a.EndOffset >= 0 {
				ends[epoch] = a.EndOffset
			}
		}
		if lost := m.truncate(func(epoch int32) int64 { return ends[epoch] }); lost > 0 {
			l.Binding.Logger.Error("kafka.offset", "topic", topic, "partition", number, "error",
				fmt.Sprintf("the log was truncated: %d dead letters that were already replayed or purged are gone", lost))
		}
	}
	return nil
}

// live counts the dead letters that are neither replayed nor purged. Offsets that hold no
// record, such as the markers of transactions, count until a later one is marked.
func (s *snapshot) live() (n int64) {
	for number, m := range s.parts {
		start, end := s.bounds.Start[number], s.bounds.End[number]
		n += max(end-start-m.count(start), 0)
	}
	return n
}

// marked counts the replayed and purged offsets.
func (s *snapshot) marked() (n int64) {
	for _, m := range s.parts {
		n += m.count(0)
	}
	return n
}

// records encodes the changed and dropped blocks of a partition.
func (s *snapshot) records(topic string, number int32, changed, dropped []int64) []*kgo.Record {
	m := s.parts[number]
	key := strconv.Itoa(int(number))
	record := func(key string, value []byte) *kgo.Record {
		return &kgo.Record{Topic: topic, Partition: statePartition, Key: []byte(key), Value: value}
	}
	var out []*kgo.Record
	if m.moved {
		m.moved = false
		out = append(out, record(key, binary.BigEndian.AppendUint64(s.value(m.epoch), uint64(m.low))))
	}
	slices.Sort(dropped)
	for _, n := range dropped {
		out = append(out, record(key+"/"+strconv.FormatInt(n, 10), nil))
	}
	for _, n := range changed {
		if b := m.blocks[n]; b != nil {
			out = append(out, record(key+"/"+strconv.FormatInt(n, 10), append(s.value(b.epoch), b.bits[:]...)))
		}
	}
	return out
}

// value returns the header of a state record's value.
func (s *snapshot) value(epoch int32) []byte {
	b := make([]byte, 0, stateHeader+BlockSize/8)
	b = append(append(b, stateVersion), s.bounds.TopicID[:]...)
	return binary.BigEndian.AppendUint32(b, uint32(epoch))
}

// from returns the offset of each partition's first live dead letter.
func (s *snapshot) from() map[int32]int64 {
	first := maps.Clone(s.bounds.Start)
	for number, m := range s.parts {
		first[number] = m.first(first[number])
	}
	return first
}
