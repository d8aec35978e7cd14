package dlq

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
)

// reader merges the live dead letters of all partitions, oldest first, with a bounded
// buffer per partition.
type reader struct {
	source *cluster.Reader
	marks  map[int32]*marks
	// parts has the partitions that may have more dead letters.
	parts map[int32]*partitionBuffer
}

// partitionBuffer holds the fetched dead letters of one partition.
type partitionBuffer struct {
	queue []*Letter
	bytes int // size of queue
	// after is the offset after the last fetched record, whether or not that is marked.
	after int64
	full  bool // fetching is paused
}

// Letter is one record of the dead-letter topic, and the Native value of its entry.
type Letter struct {
	Record *kgo.Record
	// from is the offset after the previous record. The offsets from there on are marked together with Record,
	// so gaps in the log do not count as dead letters.
	from int64
}

// Size limits of a page and of a partition buffer.
const (
	pageEntries = 1000
	pageBytes   = 4 << 20
	bufferBytes = 1 << 20
)

// newReader reads the dead letters within the bounds of s.
func (l *Store) newReader(adm *cluster.Admin, s *snapshot) *reader {
	from := s.from()
	source := adm.NewReader(l.Dead(), from, s.bounds.End)
	r := &reader{source: source, marks: s.parts, parts: map[int32]*partitionBuffer{}}
	for number := range source.Next {
		r.parts[number] = &partitionBuffer{after: from[number]}
	}
	return r
}

// next returns a page, or nothing when there is no more.
func (r *reader) next(ctx context.Context) (page []*Letter, err error) {
	for bytes := 0; len(page) < pageEntries && bytes < pageBytes; {
		letter, err := r.oldest(ctx)
		if err != nil {
			return nil, err
		}
		if letter == nil {
			break
		}
		page = append(page, letter)
		bytes += len(letter.Record.Value)
	}
	return page, nil
}

// oldest removes and returns the oldest of the partitions' next records.
func (r *reader) oldest(ctx context.Context) (*Letter, error) {
	if err := r.fill(ctx); err != nil {
		return nil, err
	}
	var first *partitionBuffer
	for _, p := range r.parts {
		if first == nil || older(p.queue[0].Record, first.queue[0].Record) {
			first = p
		}
	}
	if first == nil {
		return nil, nil
	}
	letter := first.queue[0]
	first.queue[0] = nil // let the record be collected
	first.queue = first.queue[1:]
	first.bytes -= sizeOf(letter.Record)
	return letter, nil
}

func older(a, b *kgo.Record) bool {
	if !a.Timestamp.Equal(b.Timestamp) {
		return a.Timestamp.Before(b.Timestamp)
	}
	return a.Partition < b.Partition
}

// fill reads until every partition has a buffered record or is exhausted.
func (r *reader) fill(ctx context.Context) error {
	for {
		needsMore := false
		for number, p := range r.parts {
			if len(p.queue) > 0 {
				continue
			}
			if _, open := r.source.Next[number]; !open {
				delete(r.parts, number)
				continue
			}
			needsMore = true
			if p.full {
				p.full = false
				r.source.Resume(number)
			}
		}
		if !needsMore {
			return nil
		}
		records, err := r.source.Read(ctx)
		if err != nil {
			return err
		}
		r.buffer(records)
	}
}

// buffer queues records by partition. It pauses a full partition unless it is the only
// one.
func (r *reader) buffer(records []*kgo.Record) {
	for _, record := range records {
		p := r.parts[record.Partition]
		if !r.marks[record.Partition].has(record.Offset) {
			p.queue = append(p.queue, &Letter{record, p.after})
			p.bytes += sizeOf(record)
		}
		p.after = record.Offset + 1
	}
	for number, p := range r.parts {
		if _, open := r.source.Next[number]; open && !p.full && p.bytes > bufferBytes && len(r.parts) > 1 {
			p.full = true
			r.source.Pause(number)
		}
	}
}

// sizeOf estimates a record's memory use, which also bounds its size in a batch.
func sizeOf(r *kgo.Record) int { return producer.SizeOf(r) + 256 }
