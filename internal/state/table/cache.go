package table

import (
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// cache has the rows of one table that a PostgreSQL transaction has read or changed. Its maps are by
// position in the primary key.
type cache struct {
	table  *definition
	known  map[string]any // nil for a row that does not exist
	wanted map[string]any // keys to read in the next round trip; none is known
	// locking has the wanted rows that a queued lock will return.
	locking map[string]bool
	changed map[string]any // keys whose known state is not written yet
}

func newCache(t *definition) *cache {
	return &cache{table: t, known: map[string]any{}, wanted: map[string]any{}, locking: map[string]bool{}, changed: map[string]any{}}
}

// want reports whether a row must be read, and adds it to the next round trip then.
func (c *cache) want(position string, key any) bool {
	_, known := c.known[position]
	if !known {
		c.wanted[position] = key
	}
	return !known
}

// change gives a key a row, or none.
func (c *cache) change(key, row any) {
	position := c.table.keyOf(key)
	c.known[position] = row
	c.changed[position] = key
	delete(c.wanted, position)
	delete(c.locking, position)
}

// expectLocked precedes a round trip. A row that its lock does not return does not exist.
func (c *cache) expectLocked() {
	for position := range c.locking {
		if _, isWanted := c.wanted[position]; isWanted {
			c.known[position] = nil
			delete(c.wanted, position)
		}
	}
}

// readLocked drops a row that the rules may have changed since they asked for its lock.
func (c *cache) readLocked(result pgsql.Row) error {
	row, err := c.table.scanRow(result)
	if err == nil && c.locking[c.table.keyOf(row)] {
		c.known[c.table.keyOf(row)] = row
	}
	return err
}

func (c *cache) read(result pgsql.Row) (any, error) {
	row, err := c.table.scanRow(result)
	if err == nil {
		position := c.table.keyOf(row)
		c.known[position] = row
		delete(c.wanted, position)
	}
	return row, err
}

// forgetReads keeps only the changes that are not written yet.
func (c *cache) forgetReads() {
	maps.DeleteFunc(c.known, func(position string, _ any) bool { return c.changed[position] == nil })
	clear(c.locking)
}

// load returns the query for the wanted rows. It sets the clock as clockedRow does.
func (c *cache) load(clock *time.Time) pgsql.Statement {
	keys := make([]any, 0, len(c.wanted))
	for position, key := range c.wanted {
		c.known[position] = nil
		keys = append(keys, key)
	}
	clear(c.wanted)
	return pgsql.Statement{SQL: c.table.sql.get, Args: arrays(c.table.key, keys), Each: func(result pgsql.Row) error {
		_, err := c.read(clockedRow{Row: result, clock: clock})
		return err
	}}
}

func (c *cache) queueWrites(tx *pgsql.Tx) {
	var removed, stored []any
	for _, position := range slices.Sorted(maps.Keys(c.changed)) {
		row := c.known[position]
		if row == nil {
			removed = append(removed, c.changed[position])
		} else {
			stored = append(stored, row)
		}
	}
	clear(c.changed)
	if len(removed) > 0 {
		tx.Queue(pgsql.Exec(c.table.sql.remove, arrays(c.table.key, removed)...))
	}
	if len(stored) > 0 {
		tx.Queue(pgsql.Exec(c.table.sql.put, arrays(c.table.columns, stored)...))
	}
}
