// Package memstore keeps tracked jobs in the memory of one OS process.
package memstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	maxEvents = 10_000
	// editBatch bounds the memory of one call of an editor.
	editBatch = 128
)

// Store is a storage.Backend of limited size.
type Store struct {
	maxBytes     int
	deleteRecord func(key string) storage.Editor

	mu sync.Mutex
	// entries is keyed by job id.
	entries map[string]entry
	// rows is keyed by record key.
	rows map[string]*row
	// order is sorted by sequence number. It includes blank rows until the next compaction.
	order  []*row
	fields map[string]*fieldIndex
	sizes  map[storage.Index]int64
	// stale maps a process and the name of a stale message to its due time in Unix milliseconds.
	stale     map[string]map[string]int64
	bytes     int
	seq       int64
	worked    time.Duration
	stream    []storage.Event
	lastEvent int64
}

var _ storage.Backend = (*Store)(nil)

type entry struct {
	data, marker string
	due          time.Time
}

// row lists one record and holds its contents.
type row struct {
	storage.Listed
	index storage.Index
	// finished reports that the record is finished or removed.
	finished bool
	envelope string
	logs     []storage.LogLine
	size     int
}

// New returns an empty store. Above maxBytes it takes records out of their entries, with the
// editor that deleteRecord returns.
func New(maxBytes int, deleteRecord func(key string) storage.Editor) *Store {
	return &Store{
		maxBytes: maxBytes, deleteRecord: deleteRecord,
		entries: map[string]entry{}, rows: map[string]*row{}, sizes: map[storage.Index]int64{}, stale: map[string]map[string]int64{},
		fields:    map[string]*fieldIndex{},
		lastEvent: time.Now().UnixMicro(), // ids from before a restart then count as trimmed
	}
}

// Modify implements storage.Backend. It holds the lock throughout, so edits never conflict.
func (s *Store) Modify(_ context.Context, ids []string, _ bool, edit storage.Editor) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for part := range slices.Chunk(ids, editBatch) {
		s.modifyLocked(part, edit)
	}
	s.compact()
	return nil
}

func (s *Store) modifyLocked(ids []string, edit storage.Editor) {
	entries := make([]string, len(ids))
	for i, id := range ids {
		entries[i] = s.entries[id].data
	}
	changes := edit(ids, entries)
	for i := range changes {
		s.number(&changes[i])
		s.apply(&changes[i])
	}
}

// number gives the new records of a change their sequence numbers.
func (s *Store) number(change *storage.Change) {
	growth := 0
	for i := range change.Rows {
		r := &change.Rows[i]
		if !r.IsNew() {
			continue
		}
		s.seq++
		r.Seq = s.seq
		at, varint := r.SeqAt+growth, binary.AppendVarint(nil, r.Seq)
		change.Entry = slices.Replace(change.Entry, at, at+1, varint...)
		growth += len(varint) - 1
	}
}

func (s *Store) apply(change *storage.Change) {
	s.updateStale(change)
	for i := range change.Rows {
		changed := &change.Rows[i]
		before := s.rows[changed.Key]
		s.put(changed)
		s.updateFields(change.Fields, changed, before, s.rows[changed.Key])
		s.publish(changed.Events)
		s.worked += changed.Worked
	}
	s.bytes += len(change.Entry) - len(s.entries[change.ID].data)
	if change.Entry == nil {
		delete(s.entries, change.ID)
		return
	}
	s.entries[change.ID] = entry{data: string(change.Entry), marker: string(change.Marker), due: change.Due}
}

func (s *Store) put(changed *storage.Row) {
	r := s.rows[changed.Key]
	var old row
	if r != nil {
		old = *r
		s.drop(r)
	}
	if changed.Deleted {
		return
	}
	if old.Seq != changed.Seq {
		r = &row{}
		s.order = append(s.order, r)
	}
	*r = row{Listed: storage.Listed{Key: changed.Key, Seq: changed.Seq}, index: changed.To, finished: changed.Finished || changed.Removed}
	if !changed.Removed {
		r.envelope = cmp.Or(string(changed.Envelope), old.envelope)
		r.logs = append(old.logs, changed.Logs...)
		r.logs = slices.Delete(r.logs, 0, max(len(r.logs)-storage.MaxLogLines, 0))
	}
	const rowOverhead, lineOverhead = 400, 48
	r.size = rowOverhead + len(r.envelope)
	for _, line := range r.logs {
		r.size += lineOverhead + len(line.Text)
	}
	s.rows[r.Key] = r
	s.bytes += r.size
	s.sizes[r.index]++
}

// drop deletes a row and leaves it blank in order.
func (s *Store) drop(r *row) {
	delete(s.rows, r.Key)
	s.bytes -= r.size
	s.sizes[r.index]--
	if s.sizes[r.index] == 0 {
		delete(s.sizes, r.index)
	}
	*r = row{}
}

// compact enforces the size limit and removes blank rows. Records with a marker go last, because
// a cancelled job runs once its marker is lost.
func (s *Store) compact() {
	if s.bytes > s.maxBytes {
		unmarked := func(r *row) bool { return s.entries[storage.IDOf(r.Key)].marker == "" }
		// A removed record has no state.
		s.evict(func(r *row) bool { return (r.index.State == "complete" || r.index.State == "") && unmarked(r) })
		s.evict(func(r *row) bool { return r.finished && unmarked(r) })
		s.evict(unmarked)
		s.evict(func(*row) bool { return true })
	}
	if len(s.order) > 2*len(s.rows) {
		s.order = slices.DeleteFunc(s.order, func(r *row) bool { return r.Seq == 0 })
	}
}

// evict deletes the oldest allowed records until a tenth of the store is free.
func (s *Store) evict(allowed func(*row) bool) {
	for _, r := range s.order {
		if s.bytes <= s.maxBytes/10*9 {
			return
		}
		if r.Seq != 0 && allowed(r) {
			s.modifyLocked([]string{storage.IDOf(r.Key)}, s.deleteRecord(r.Key))
		}
	}
}

func (s *Store) publish(events []storage.Event) {
	s.lastEvent += int64(len(events))
	s.stream = append(s.stream, events...)
	s.stream = s.stream[max(len(s.stream)-maxEvents, 0):]
}

// Headroom is constant, because Modify enforces the limit.
func (s *Store) Headroom(context.Context) (int64, bool, error) { return int64(s.maxBytes), false, nil }

// ServerMemory is nil, because there is no server.
func (*Store) ServerMemory() storage.ServerMemory { return nil }

// Addresses returns none.
func (*Store) Addresses() []string { return nil }

// Location returns none.
func (*Store) Location() string { return "" }

// Check always succeeds.
func (*Store) Check(context.Context) error { return nil }
