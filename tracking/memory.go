package tracking

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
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
		maxBytes: memoryMaxBytes, rows: map[string]*memoryRow{}, sizes: map[index]int64{},
		lastEvent: time.Now().UnixMicro(), // ids from before a restart then count as trimmed
	}
}

type memoryStore struct {
	maxBytes int

	mu        sync.Mutex
	rows      map[string]*memoryRow
	order     []*memoryRow // by seq; includes replaced rows until the next compaction
	sizes     map[index]int64
	bytes     int
	seq       int64
	worked    time.Duration
	stream    []Event
	lastEvent int64
}

// memoryRow holds an encoded record, so that readers share no memory with the store.
type memoryRow struct {
	indexEntry
	index          index
	marker         marker
	due            time.Time
	data, envelope string
	logs           []LogLine
	pinned         bool // its marker is still needed
	size           int
}

func (s *memoryStore) modify(_ context.Context, ids []string, fn func(*edit)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		var e edit
		e.ID = id
		if row := s.rows[id]; row != nil {
			if err := decode(row.data, &e.record, recordLayout); err != nil {
				return err
			}
		}
		if fn(&e); e.changed {
			s.put(&e)
			s.publish(e.events)
			s.worked += e.worked
		}
	}
	s.compact()
	return nil
}

func (s *memoryStore) put(e *edit) {
	row := s.rows[e.ID]
	var old memoryRow
	if row != nil {
		old = *row
		s.drop(row)
	}
	if e.deleted {
		return
	}
	if row == nil || e.Seq == 0 {
		s.seq++
		e.Seq, row = s.seq, &memoryRow{}
		s.order = append(s.order, row)
	}
	*row = memoryRow{
		indexEntry: indexEntry{e.ID, e.Seq}, index: e.index(), marker: e.marker, due: e.due,
		data: string(encode(nil, &e.record, recordLayout)), pinned: len(e.outstanding) > 0,
	}
	if !e.removed {
		row.envelope = cmp.Or(string(e.envelope), old.envelope)
		row.logs = append(old.logs, e.logs...)
		row.logs = slices.Delete(row.logs, 0, max(len(row.logs)-maxLogLines, 0))
	}
	const rowOverhead, lineOverhead = 400, 48
	row.size = rowOverhead + len(row.data) + len(row.envelope)
	for _, line := range row.logs {
		row.size += lineOverhead + len(line.Text)
	}
	s.rows[e.ID] = row
	s.bytes += row.size
	s.sizes[row.index]++
}

// drop deletes a row and leaves an empty placeholder in order.
func (s *memoryStore) drop(row *memoryRow) {
	delete(s.rows, row.id)
	s.bytes -= row.size
	if s.sizes[row.index]--; s.sizes[row.index] == 0 {
		delete(s.sizes, row.index)
	}
	*row = memoryRow{}
}

// compact enforces the size limit and removes placeholders.
func (s *memoryStore) compact() {
	if s.bytes > s.maxBytes {
		s.evict(func(row *memoryRow) bool { return !row.pinned && (row.index.state == "" || row.index.state.Finished()) })
		s.evict(func(row *memoryRow) bool { return !row.pinned })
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
			s.drop(row)
		}
	}
}

func (s *memoryStore) publish(events []Event) {
	s.lastEvent += int64(len(events))
	s.stream = append(s.stream, events...)
	s.stream = s.stream[max(len(s.stream)-memoryMaxEvents, 0):]
}

func (s *memoryStore) events(_ context.Context, after string) (events []Event, next string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next = strconv.FormatInt(s.lastEvent, 10)
	position, err := strconv.ParseInt(cmp.Or(after, next), 10, 64)
	if err != nil {
		return nil, "", fmt.Errorf("%w: %q is not an event id", ErrInvalid, after)
	}
	trimmed := s.lastEvent - int64(len(s.stream))
	if position < trimmed || position > s.lastEvent {
		events, position = []Event{{Name: EventGap}}, trimmed
	}
	for _, event := range s.stream[position-trimmed:] {
		position++
		event.ID = strconv.FormatInt(position, 10)
		events = append(events, event)
	}
	return events, next, nil
}

func (s *memoryStore) load(_ context.Context, ids []string) (records []*record, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if row := s.rows[id]; row != nil {
			r := &record{Job: Job{ID: id}, envelope: []byte(row.envelope)}
			if err := decode(row.data, r, recordLayout); err != nil {
				return nil, err
			}
			records = append(records, r)
		}
	}
	return records, nil
}

func (s *memoryStore) scan(_ context.Context, q Query, from int64) (entries []indexEntry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows, direction := slices.Backward(s.order), -1
	if q.Ascending {
		rows, direction = slices.All(s.order), 1
	}
	for _, row := range rows {
		if cmp.Compare(row.seq, from) != direction || !q.covers(row.index) {
			continue
		}
		if q.Offset > 0 {
			q.Offset--
		} else if entries = append(entries, row.indexEntry); len(entries) == q.Limit {
			break
		}
	}
	return entries, nil
}

func (s *memoryStore) markers(_ context.Context, ids []string) (map[string]marker, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	markers := map[string]marker{}
	for _, id := range ids {
		if row := s.rows[id]; row != nil && row.marker != (marker{}) {
			markers[id] = row.marker
		}
	}
	return markers, nil
}

func (s *memoryStore) due(_ context.Context, now time.Time, limit int) (ids []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range s.order {
		if row.seq != 0 && !row.due.After(now) {
			if ids = append(ids, row.id); len(ids) == limit {
				break
			}
		}
	}
	return ids, nil
}

func (s *memoryStore) logs(_ context.Context, id string) ([]LogLine, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := []LogLine{}
	if row := s.rows[id]; row != nil {
		lines = append(lines, row.logs...)
	}
	return lines, nil
}

func (s *memoryStore) counts(_ context.Context, process, jobType string) (map[State]int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, counts := Query{Process: process, Type: jobType}, map[State]int64{}
	for i, n := range s.sizes {
		if q.covers(i) {
			counts[i.state] += n
		}
	}
	return counts, nil
}

func (s *memoryStore) types(context.Context) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	types := []string{}
	for i := range s.sizes {
		if i.state != "" {
			types = append(types, i.jobType)
		}
	}
	return types, nil
}

func (s *memoryStore) workTime(context.Context) (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.worked, nil
}
