// Package memstore keeps tracked jobs in the memory of one OS process.
package memstore

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	maxEvents = 10_000
	// editBatch bounds the memory of one call of an editor.
	editBatch = 128
)

// Store is a recordstore.Backend of limited size.
type Store struct {
	maxBytes int

	mu sync.Mutex
	// entries is keyed by job id.
	entries map[string]entry
	// rows is keyed by record key.
	rows map[string]*row
	// order is sorted by sequence number. It includes blank rows until the next compaction.
	order  []*row
	fields map[string]*fieldIndex
	sizes  map[jobrecord.Index]int64
	// stale maps a process and the name of a stale message to its due time in Unix milliseconds.
	stale     map[string]map[string]int64
	bytes     int
	seq       int64
	worked    time.Duration
	stream    []jobrecord.Event
	lastEvent int64
}

var _ recordstore.Backend = (*Store)(nil)

type entry struct {
	data, marker string
	due          time.Time
}

// row lists one record and holds its contents.
type row struct {
	recordstore.Listed
	index jobrecord.Index
	// finished reports that the record is finished or removed.
	finished bool
	envelope string
	logs     []jobrecord.LogLine
	size     int
}

// New returns an empty store. Above maxBytes it takes records out of their entries.
func New(maxBytes int) *Store {
	return &Store{
		maxBytes: maxBytes,
		entries:  map[string]entry{}, rows: map[string]*row{}, sizes: map[jobrecord.Index]int64{}, stale: map[string]map[string]int64{},
		fields:    map[string]*fieldIndex{},
		lastEvent: time.Now().UnixMicro(), // ids from before a restart then count as trimmed
	}
}

// Modify implements recordstore.Backend. It holds the lock throughout, so edits never conflict.
func (s *Store) Modify(_ context.Context, ids []string, _ bool, edit recordstore.Editor) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for part := range slices.Chunk(ids, editBatch) {
		s.modifyLocked(part, edit)
	}
	s.compact()
	return nil
}

func (s *Store) modifyLocked(ids []string, edit recordstore.Editor) {
	entries := jobrecord.Encoded(slicex.Map(ids, func(id string) string { return s.entries[id].data }))
	changes := edit(ids, entries)
	for i := range changes {
		s.apply(&changes[i])
	}
}

func (s *Store) apply(change *recordstore.Change) {
	s.updateStale(change)
	for i := range change.Rows {
		changed := &change.Rows[i]
		if changed.IsNew() {
			s.seq++
			changed.Record.Seq = s.seq
		}
		before := s.rows[changed.Key]
		s.put(changed)
		s.updateFields(change.Fields, changed, before, s.rows[changed.Key])
		s.publish(changed.Events)
		s.worked += changed.Worked
	}
	s.bytes -= len(s.entries[change.ID].data)
	if change.Entry == nil {
		delete(s.entries, change.ID)
		return
	}
	data := change.Entry.Encode()
	s.bytes += len(data)
	s.entries[change.ID] = entry{data: string(data), marker: string(change.Marker), due: change.Due}
}

// Overwrite replaces the bytes of an entry and nothing else, so that a test can play another release.
func (s *Store) Overwrite(id string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries[id] = entry{data: string(data)}
}

func (s *Store) put(changed *recordstore.Row) {
	r := s.rows[changed.Key]
	var old row
	if r != nil {
		old = *r
		s.drop(r)
	}
	if changed.Deleted {
		return
	}
	if old.Seq != changed.Record.Seq {
		r = &row{}
		s.order = append(s.order, r)
	}
	*r = row{Listed: recordstore.Listed{Key: changed.Key, Seq: changed.Record.Seq}, index: changed.To, finished: changed.Finished || changed.Removed}
	if !changed.Removed {
		r.envelope = cmp.Or(string(changed.Envelope), old.envelope)
		r.logs = append(old.logs, changed.Logs...)
		r.logs = slices.Delete(r.logs, 0, max(len(r.logs)-recordstore.MaxLogLines, 0))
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
		unmarked := func(r *row) bool { return s.entries[jobrecord.IDOf(r.Key)].marker == "" }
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
			s.modifyLocked([]string{jobrecord.IDOf(r.Key)}, deleteRecord(r.Key))
		}
	}
}

func (s *Store) publish(events []jobrecord.Event) {
	s.lastEvent += int64(len(events))
	s.stream = append(s.stream, events...)
	s.stream = s.stream[max(len(s.stream)-maxEvents, 0):]
}

// Headroom is constant, because Modify enforces the limit.
func (s *Store) Headroom(context.Context) (int64, bool, error) { return int64(s.maxBytes), false, nil }

// ServerMemory is nil, because there is no server.
func (*Store) ServerMemory() recordstore.ServerMemory { return nil }

// Name implements recordstore.Backend.
func (*Store) Name() string { return "memory" }

// Location returns none.
func (*Store) Location() string { return "" }

// Check always succeeds.
func (*Store) Check(context.Context) error { return nil }

// deleteRecord returns the editor with which a full store gives up a record.
func deleteRecord(key string) recordstore.Editor {
	return func(ids []string, entries jobrecord.Source) []recordstore.Change {
		return recordstore.Edit(ids, entries, func(n *jobrecord.Entry) {
			e := n.At(key)
			e.Changed = true
			e.Removed = true
			e.Deleted = true
		})
	}
}
