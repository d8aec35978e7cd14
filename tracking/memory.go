package tracking

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	memoryMaxBytes  = 64 << 20
	memoryMaxEvents = 10_000
)

// NewMemoryStore returns a store for one OS process. It loses its contents, including cancel
// markers, when the program exits. Above 64 MiB it forgets the oldest jobs, finished ones first.
func NewMemoryStore() Store {
	return &memoryStore{
		maxBytes: memoryMaxBytes, entries: map[string]*memoryEntry{}, rows: map[string]*memoryRow{}, sizes: map[index]int64{},
		stale:     map[string]map[string]int64{},
		lastEvent: time.Now().UnixMicro(), // ids from before a restart then count as trimmed
	}
}

type memoryStore struct {
	maxBytes int

	mu        sync.Mutex
	entries   map[string]*memoryEntry // by id
	rows      map[string]*memoryRow   // by record key
	order     []*memoryRow            // by seq; includes replaced rows until the next compaction
	sizes     map[index]int64
	stale     map[string]map[string]int64 // by process and name: due time in Unix milliseconds
	bytes     int
	seq       int64
	worked    time.Duration
	stream    []Event
	lastEvent int64
}

// memoryEntry holds an encoded entry, so that readers share no memory with the store.
type memoryEntry struct {
	data   string
	marker *marker
	due    time.Time
}

// memoryRow lists one record and holds its contents.
type memoryRow struct {
	indexEntry
	id       string
	index    index
	envelope string
	logs     []LogLine
	size     int
}

func (s *memoryStore) readLocked(id string) (*entry, error) {
	if stored := s.entries[id]; stored != nil {
		return decodeEntry(id, stored.data)
	}
	return decodeEntry(id, "")
}

func (s *memoryStore) read(_ context.Context, id string) (*entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.readLocked(id)
}

func (s *memoryStore) modify(_ context.Context, ids []string, fn func(*entry)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if err := s.modifyLocked(id, fn); err != nil {
			return err
		}
	}
	s.compact()
	return nil
}

func (s *memoryStore) modifyLocked(id string, fn func(*entry)) error {
	n, err := s.readLocked(id)
	if err != nil {
		return err
	}
	before := n.staleMessages()
	if fn(n); !n.changed() {
		return nil
	}
	s.updateStale(before, n.staleMessages())
	for _, e := range n.records {
		if e.changed {
			s.put(e)
			s.publish(e.events)
			s.worked += e.worked
		}
	}
	if old := s.entries[id]; old != nil {
		s.bytes -= len(old.data)
		delete(s.entries, id)
	}
	if !n.empty() {
		s.entries[id] = &memoryEntry{string(encode(nil, n, entryLayout)), n.marker(), n.due()}
		s.bytes += len(s.entries[id].data)
	}
	return nil
}

func (s *memoryStore) put(e *edit) {
	row := s.rows[e.key()]
	var old memoryRow
	if row != nil {
		old = *row
		s.drop(row)
	}
	if !e.stored() {
		return
	}
	if row == nil || e.Seq == 0 {
		s.seq++
		e.Seq, row = s.seq, &memoryRow{}
		s.order = append(s.order, row)
	}
	*row = memoryRow{indexEntry: indexEntry{e.key(), e.Seq}, id: e.ID, index: e.index()}
	if !e.removed {
		row.envelope = cmp.Or(string(e.envelope), old.envelope)
		row.logs = append(old.logs, e.logs...)
		row.logs = slices.Delete(row.logs, 0, max(len(row.logs)-maxLogLines, 0))
	}
	const rowOverhead, lineOverhead = 400, 48
	row.size = rowOverhead + len(row.envelope)
	for _, line := range row.logs {
		row.size += lineOverhead + len(line.Text)
	}
	s.rows[row.key] = row
	s.bytes += row.size
	s.sizes[row.index]++
}

// drop deletes a row and leaves an empty placeholder in order.
func (s *memoryStore) drop(row *memoryRow) {
	delete(s.rows, row.key)
	s.bytes -= row.size
	if s.sizes[row.index]--; s.sizes[row.index] == 0 {
		delete(s.sizes, row.index)
	}
	*row = memoryRow{}
}

// compact enforces the size limit and removes placeholders.
func (s *memoryStore) compact() {
	if s.bytes > s.maxBytes {
		s.evict(func(row *memoryRow) bool {
			return s.entries[row.id].marker == nil && (row.index.state == "" || row.index.state.Finished())
		})
		s.evict(func(row *memoryRow) bool { return s.entries[row.id].marker == nil })
		s.evict(func(*memoryRow) bool { return true })
	}
	if len(s.order) > 2*len(s.rows) {
		s.order = slices.DeleteFunc(s.order, func(row *memoryRow) bool { return row.seq == 0 })
	}
}

func (s *memoryStore) evict(allowed func(*memoryRow) bool) {
	for _, row := range s.order {
		if s.bytes <= s.maxBytes/10*9 {
			return
		}
		if row.seq != 0 && allowed(row) {
			_ = s.modifyLocked(row.id, func(n *entry) { // the store can decode what it encoded
				e := n.at(row.key)
				e.changed, e.deleted = true, true
			})
		}
	}
}

func (s *memoryStore) publish(events []Event) {
	s.lastEvent += int64(len(events))
	s.stream = append(s.stream, events...)
	s.stream = s.stream[max(len(s.stream)-memoryMaxEvents, 0):]
}
