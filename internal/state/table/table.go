package table

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

// DB keeps tables. It is safe for concurrent use.
type DB interface {
	// Transact calls rules in a transaction. After an error it may have been committed.
	Transact(ctx context.Context, rules func(*Tx)) error
}

// Tx is a transaction. Rules must not keep it, or pass it to another goroutine.
type Tx struct{ session session }

// session is a transaction of one kind of DB. Rows and keys are values of a table's struct.
type session interface {
	now() time.Time
	commitAsync()
	lock(t *definition, names []string)
	tryLock(t *definition, name string) bool
	lockRows(t *definition, keys []any)
	load(t *definition, key any)
	get(t *definition, key any) (row any, found bool)
	put(t *definition, row any)
	remove(t *definition, key any)
	scan(i *index, ranges []Range) [][]any
	count(i *index, r Range) int
	clear(i *index, r Range) int
}

// Now returns the time on the database's clock. It changes only with a call of Lock or LockRows.
func (tx *Tx) Now() time.Time { return tx.session.now() }

// CommitAsync saves the wait for the disk, for data that a crash of the server may undo. Call it first.
func (tx *Tx) CommitAsync() { tx.session.commitAsync() }

// Table is a set of rows of type R. As an Index it has the order of its key.
type Table[R any] struct{ Index[R] }

// New declares a table. Each field of R has the tag db:"COLUMN", or db:"COLUMN,key" for a part of the
// primary key. New panics if R does not fit, and is meant for package variables.
func New[R any](name string) Table[R] {
	return Table[R]{Index[R]{define(name, reflect.TypeFor[R]()).indexes[0]}}
}

// Name returns the name that New was given.
func (t Table[R]) Name() string { return t.index.table.name }

// By declares an index on some columns, followed by the rest of the key. It leaves out the rows with a
// zero time in one of them. The migration must create the same index, with WHERE COLUMN IS NOT NULL for
// each time that is not part of the key. Like New, it is meant for package variables.
func (t Table[R]) By(columns ...string) Index[R] { return Index[R]{t.index.table.addIndex(columns)} }

// Lock waits until no other transaction has locked one of the names on this table. A name stands for
// whatever the rules agree on, such as all rows of a process. Later reads see all that the earlier
// owners wrote.
//
// The server has room for only a few thousand such locks, so use LockRows for the keys of a batch. To
// rule out a deadlock, lock once for a table, and lock tables in the same order everywhere.
func (t Table[R]) Lock(tx *Tx, names ...string) { tx.session.lock(t.index.table, names) }

// TryLock is Lock that does not wait, and reports whether it has the lock. Its round trip also reads the
// rows that Load has asked for.
func (t Table[R]) TryLock(tx *Tx, name string) bool { return tx.session.tryLock(t.index.table, name) }

// LockRows is Lock and Load for any number of rows. Only the key of each row counts. If the table has
// the column expires_at, it also locks the keys that have no row.
func (t Table[R]) LockRows(tx *Tx, keys ...R) {
	if len(keys) == 0 {
		return
	}
	boxed := slicex.Map(keys, func(key R) any { return key })
	tx.session.lockRows(t.index.table, boxed)
}

// Load prepares calls of Get, so that they share a round trip. Only the key of each row counts.
func (t Table[R]) Load(tx *Tx, keys ...R) {
	for _, key := range keys {
		tx.session.load(t.index.table, key)
	}
}

// Get returns the row with a key. If there is none, it returns key itself.
func (t Table[R]) Get(tx *Tx, key R) (row R, found bool) {
	stored, found := tx.session.get(t.index.table, key)
	if !found {
		return key, false
	}
	return stored.(R), true
}

// Put inserts a row, or replaces the one with its key.
func (t Table[R]) Put(tx *Tx, row R) {
	t.index.table.cutTimes(reflect.ValueOf(&row).Elem())
	tx.session.put(t.index.table, row)
}

// Delete removes the rows with the keys of the given ones, if they exist.
func (t Table[R]) Delete(tx *Tx, keys ...R) {
	for _, key := range keys {
		tx.session.remove(t.index.table, key)
	}
}

// Index is an order of a table's rows.
type Index[R any] struct{ index *index }

// Range selects consecutive rows of an index. The zero value selects all.
type Range struct {
	// Equal has the values of the first columns.
	Equal []any
	// These bound the next column, unless they are nil. From and To are inclusive.
	From, After, To, Before any

	Descending bool
	Limit      int // 0 = none
}

// Of returns the range of the rows that start with some values.
func Of(values ...any) Range { return Range{Equal: slices.Clone(values)} }

// Scan returns the rows of a range. Each call is a round trip.
func (i Index[R]) Scan(tx *Tx, r Range) []R { return i.ScanEach(tx, r)[0] }

// ScanEach returns the rows of each range, in one round trip.
func (i Index[R]) ScanEach(tx *Tx, ranges ...Range) [][]R {
	if len(ranges) == 0 {
		return nil
	}
	all := make([][]R, len(ranges))
	for n, found := range tx.session.scan(i.index, ranges) {
		all[n] = make([]R, len(found))
		for position, row := range found {
			all[n][position] = row.(R)
		}
	}
	return all
}

// First returns the first row of a range.
func (i Index[R]) First(tx *Tx, r Range) (row R, found bool) {
	r.Limit = 1
	rows := i.Scan(tx, r)
	if len(rows) == 0 {
		return row, false
	}
	return rows[0], true
}

// Count returns the number of rows in a range. Its cost grows with that number.
func (i Index[R]) Count(tx *Tx, r Range) int { return tx.session.count(i.index, r) }

// Clear deletes the rows of a range, and returns their number.
func (i Index[R]) Clear(tx *Tx, r Range) int { return tx.session.clear(i.index, r) }
