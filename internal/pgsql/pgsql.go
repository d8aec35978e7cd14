// Package pgsql has what the PostgreSQL transport and stores share: transactions of few round trips,
// the schema and its checks. It imports no SQL driver, so a program without PostgreSQL links none.
// Package pgxdb connects it to pgx.
package pgsql

import (
	"context"
	"time"
)

// SchemaPrefix precedes every table name in a statement. A Conn replaces it with the quoted schema and
// a dot, because a transaction pooler keeps no search_path.
const SchemaPrefix = "{schema}."

// DB is a connection pool for one schema. It is safe for concurrent use.
type DB interface {
	// Acquire waits for a connection. The caller releases it.
	Acquire(ctx context.Context) (Conn, error)
	// Schema is the name of the schema, or "" for the first one in the session's search_path.
	Schema() string
	// Address identifies the database, without credentials.
	Address() string
}

// Conn is a connection for one goroutine.
type Conn interface {
	// Send runs statements in one round trip, and stops at the first error.
	Send(ctx context.Context, statements []Statement) error
	// IsTuned reports whether the session has the settings of TuneSession.
	IsTuned() bool
	// Release rolls back an open transaction and returns the connection to its pool.
	Release()
}

// Statement is one SQL command with $1, $2, … placeholders. A slice is passed as an array.
type Statement struct {
	SQL  string
	Args []any
	// Each is called for every row of the result, unless it is nil.
	Each func(Row) error
	// Affected receives the number of changed rows, unless it is nil.
	Affected *int64
	// Once keeps the connection from preparing the statement. Set it unless the program has only a
	// bounded number of such texts.
	Once bool
	// DeadRows is the number of rows that it is meant to update or delete. A pool that counts many vacuums the tables.
	DeadRows int

	// lockWait is set by LimitLockWait.
	lockWait time.Duration
	// carrying is set by Carrier.Exec.
	carrying string
}

// Row is the current row of a result.
type Row interface{ Scan(dest ...any) error }

// Exec returns a statement without a result.
func Exec(sql string, args ...any) Statement { return Statement{SQL: sql, Args: args} }

// Into returns a copy of s that scans its row into dest. Without a row, dest stays as it is.
func (s Statement) Into(dest ...any) Statement {
	s.Each = func(row Row) error { return row.Scan(dest...) }
	return s
}

// Collect returns s with an Each that appends one value for each row. fields returns the scan targets of a value.
func (s Statement) Collect[T any](values *[]T, fields func(*T) []any) Statement {
	s.Each = func(row Row) error {
		var value T
		err := row.Scan(fields(&value)...)
		*values = append(*values, value)
		return err
	}
	return s
}

// Column returns a statement that appends the values of a query with one column to values.
func Column[T any](values *[]T, sql string, args ...any) Statement {
	return Exec(sql, args...).Collect(values, func(value *T) []any { return []any{value} })
}
