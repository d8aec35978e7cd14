package table

import (
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// HasSQL reports whether the DB is PostgreSQL. Only then may rules call the functions of this file, apart from Announce.
func (tx *Tx) HasSQL() bool {
	_, isPostgres := tx.session.(*postgresSession)
	return isPostgres
}

// Queue sends statements with the next round trip, after the writes so far. They must change no row that
// the rules read afterwards.
func (tx *Tx) Queue(statements ...pgsql.Statement) {
	s := tx.session.(*postgresSession)
	s.queueWrites()
	s.tx.Queue(statements...)
}

// Send is Queue that waits for the results.
func (tx *Tx) Send(statements ...pgsql.Statement) {
	tx.Queue(statements...)
	tx.session.(*postgresSession).sendWithClock()
}

// Change sends a statement that changes this table, after the writes so far. It returns the rows of the
// result, for which the statement has {columns} with the table's alias t.
func (t Table[R]) Change(tx *Tx, sql string, args ...any) (rows []R) {
	s := tx.session.(*postgresSession)
	c := s.cacheOf(t.index.table)
	s.queueWrites()
	c.forgetReads()
	columns := "t." + strings.ReplaceAll(names(c.table.columns, ""), ", ", ", t.")
	// The rows that Load has asked for are read after the statement, which may change them.
	s.tx.Queue(pgsql.Statement{SQL: strings.ReplaceAll(sql, "{columns}", columns), Args: args, Each: func(result pgsql.Row) error {
		row, err := c.read(result)
		rows = append(rows, row.(R))
		return err
	}})
	s.sendWithClock()
	return rows
}

// LockKeys returns what a statement needs to take the advisory lock of Lock itself: its keys are $1::text::regclass::oid::int and $2::int.
func (t Table[R]) LockKeys(tx *Tx, name string) (qualifiedTable string, number int32) {
	return pgsql.Qualify(tx.session.(*postgresSession).schema, t.Name()), lockNumber(name)
}

// Announce tells the hosts that listen to repeat their state.Store.PollTime. It is for rare changes.
func (tx *Tx) Announce() {
	if s, isPostgres := tx.session.(*postgresSession); isPostgres {
		s.tx.Queue(pgsql.Announce())
	}
}
