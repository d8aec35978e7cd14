package table

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tidwall/btree"
)

// minExpireSize is the number of rows from which a table in memory drops the expired ones.
const minExpireSize = 1024

// Memory is a DB for one OS process. It runs one transaction at a time. Its zero value is empty.
type Memory struct {
	mu          sync.Mutex
	tables      map[*definition]*memoryTable
	clockOffset time.Duration
	rowsRead    int
}

// Transact implements DB.
func (m *Memory) Transact(_ context.Context, rules func(*Tx)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	rules(&Tx{memorySession{m, m.now()}})
	return nil
}

func (m *Memory) now() time.Time { return cutTime(time.Now().Add(m.clockOffset)) }

// SetClockOffset makes the clock differ from the host's.
func (m *Memory) SetClockOffset(ahead time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clockOffset = ahead
}

// RowsRead returns the number of rows that transactions have read. Tests measure the work of a call with it.
func (m *Memory) RowsRead() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rowsRead
}

// Snapshot prints the rows that have not expired, by table and key.
func (m *Memory) Snapshot() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	snapshot := map[string]string{}
	for t, rows := range m.tables {
		rows.expire(m.now())
		rows.indexes[0].Scan(func(position string, row any) bool {
			snapshot[fmt.Sprintf("%s %q", t.name, position)] = fmt.Sprintf("%+v", row)
			return true
		})
	}
	return snapshot
}

// Backup returns a function that puts the current rows back, as a restore from a backup does.
func (m *Memory) Backup() (restore func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	saved := map[*definition]*memoryTable{}
	for t, rows := range m.tables {
		saved[t] = &memoryTable{definition: t}
		for _, tree := range rows.indexes {
			saved[t].indexes = append(saved[t].indexes, tree.Copy())
		}
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.tables = saved
	}
}

// memoryTable has the rows by their position in each index.
type memoryTable struct {
	definition   *definition
	indexes      []*btree.Map[string, any]
	expireAtSize int // number of rows at which the expired ones are removed
}

func (t *memoryTable) insert(row any) {
	for _, i := range t.definition.indexes {
		position, listed := i.positionOf(row)
		if listed {
			t.indexes[i.position].Set(position, row)
		}
	}
}

func (t *memoryTable) remove(key any) {
	old, found := t.indexes[0].Delete(t.definition.keyOf(key))
	if !found {
		return
	}
	for _, i := range t.definition.indexes[1:] {
		position, listed := i.positionOf(old)
		if listed {
			t.indexes[i.position].Delete(position)
		}
	}
}

func (t *memoryTable) expire(now time.Time) {
	for _, row := range t.indexes[0].Values() {
		if t.definition.hasExpired(row, now) {
			t.remove(row)
		}
	}
	t.expireAtSize = max(2*t.indexes[0].Len(), minExpireSize)
}

type memorySession struct {
	db    *Memory
	clock time.Time
}

func (s memorySession) rowsOf(t *definition) *memoryTable {
	if s.db.tables[t] != nil {
		return s.db.tables[t]
	}
	rows := &memoryTable{definition: t}
	for range t.indexes {
		rows.indexes = append(rows.indexes, new(btree.Map[string, any]))
	}
	if s.db.tables == nil {
		s.db.tables = map[*definition]*memoryTable{}
	}
	s.db.tables[t] = rows
	return rows
}

func (s memorySession) now() time.Time                 { return s.clock }
func (memorySession) commitAsync()                     {}
func (memorySession) lock(*definition, []string)       {}
func (memorySession) tryLock(*definition, string) bool { return true }
func (memorySession) lockRows(*definition, []any)      {}
func (memorySession) load(*definition, any)            {}

func (s memorySession) get(t *definition, key any) (any, bool) {
	s.db.rowsRead++
	row, found := s.rowsOf(t).indexes[0].Get(t.keyOf(key))
	return row, found && !t.hasExpired(row, s.clock)
}

func (s memorySession) put(t *definition, row any) {
	rows := s.rowsOf(t)
	if t.expiry != nil && rows.indexes[0].Len() >= rows.expireAtSize {
		rows.expire(s.clock)
	}
	rows.remove(row)
	rows.insert(row)
}

func (s memorySession) remove(t *definition, key any) { s.rowsOf(t).remove(key) }

func (s memorySession) scan(i *index, ranges []Range) [][]any {
	found := make([][]any, len(ranges))
	for n, r := range ranges {
		s.visit(i, r, func(row any) { found[n] = append(found[n], row) })
	}
	return found
}

func (s memorySession) count(i *index, r Range) (n int) {
	s.visit(i, r, func(any) { n++ })
	return n
}

func (s memorySession) clear(i *index, r Range) int {
	found := s.scan(i, []Range{r})[0]
	for _, row := range found {
		s.remove(i.table, row)
	}
	return len(found)
}

// visit also removes the expired rows that it passes, so that the next call need not pass them.
func (s memorySession) visit(i *index, r Range, each func(row any)) {
	low, high := i.bounds(r)
	var expired []any
	visited := 0
	step := func(position string, row any) bool {
		switch {
		case position < low || position >= high:
			return r.Descending && position == high // the first step can be the bound itself
		case i.table.hasExpired(row, s.clock):
			expired = append(expired, row)
			return true
		}
		each(row)
		s.db.rowsRead++
		visited++
		return visited != r.Limit
	}
	tree := s.rowsOf(i.table).indexes[i.position]
	if r.Descending {
		tree.Descend(high, step)
	} else {
		tree.Ascend(low, step)
	}
	for _, row := range expired {
		s.remove(i.table, row)
	}
}
