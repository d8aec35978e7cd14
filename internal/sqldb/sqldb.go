// Package sqldb holds what the outbox and SQL dead letters share: dialects, locks and
// migrations. It imports no SQL driver.
package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"
)

// Dialect is a family of databases that accept the same SQL.
type Dialect string

// The supported dialects.
const (
	Postgres Dialect = "postgres"
	MySQL    Dialect = "mysql"
)

// DialectOf returns the dialect that a URL's scheme selects, or "".
func DialectOf(url string) Dialect {
	switch scheme, _, _ := strings.Cut(url, "//"); scheme {
	case "postgres:", "postgresql:":
		return Postgres
	case "mysql:", "mariadb:":
		return MySQL
	}
	return ""
}

// Bind rewrites the ? placeholders of a query for the dialect.
func (d Dialect) Bind(query string) string {
	if d != Postgres {
		return query
	}
	var out strings.Builder
	for i, part := range strings.Split(query, "?") {
		if i > 0 {
			out.WriteString("$" + strconv.Itoa(i))
		}
		out.WriteString(part)
	}
	return out.String()
}

// Insert returns an INSERT statement with placeholders for the given number of rows.
func (d Dialect) Insert(table string, rows int, columns ...string) string {
	row := "(?" + strings.Repeat(",?", len(columns)-1) + ")"
	return d.Bind("INSERT INTO " + table + " (" + strings.Join(columns, ", ") + ") VALUES " + row + strings.Repeat(","+row, rows-1))
}

// DB is a connection pool with its dialect. It has the fields of database.DB.
type DB struct {
	Pool    *sql.DB
	Dialect Dialect
	Listen  func(ctx context.Context, channel string, notify func()) error
}

// NewPool returns a pool that keeps enough idle connections for a busy relay.
func NewPool(connector driver.Connector) *sql.DB {
	pool := sql.OpenDB(connector)
	pool.SetMaxIdleConns(12)
	pool.SetConnMaxIdleTime(time.Minute)
	return pool
}

// Execer is a *sql.DB or a *sql.Tx.
type Execer interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Delete removes rows of one process by id and returns how many existed.
func (d Dialect) Delete(ctx context.Context, on Execer, table, process string, ids []int64) (int64, error) {
	if len(ids) == 0 {
		return 0, nil
	}
	var list []byte
	for _, id := range ids {
		list = strconv.AppendInt(append(list, ','), id, 10)
	}
	query, format := "DELETE FROM "+table+" WHERE id = ANY($1::text::bigint[]) AND process = $2", "{%s}"
	if d == MySQL {
		// With IN, InnoDB may scan the table and wait for rows that are not committed yet.
		query, format = "DELETE t FROM JSON_TABLE(?, '$[*]' COLUMNS (id bigint PATH '$')) ids STRAIGHT_JOIN "+
			table+" t FORCE INDEX (PRIMARY) ON t.id = ids.id WHERE t.process = ?", "[%s]"
	}
	result, err := on.ExecContext(ctx, query, fmt.Sprintf(format, list[1:]), process)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Each calls scan for every row until it returns false or an error, then closes rows.
func Each(rows *sql.Rows, scan func() (more bool, err error)) error {
	for rows.Next() {
		if more, err := scan(); err != nil || !more {
			return errors.Join(err, rows.Close())
		}
	}
	return rows.Err()
}

// Chunks splits bodies into index ranges that each fit one INSERT statement.
func Chunks(bodies []string) iter.Seq2[int, int] {
	const maxRows, maxBytes = 500, 1 << 20
	return func(yield func(from, to int) bool) {
		for from, to := 0, 0; from < len(bodies); from = to {
			size := len(bodies[from])
			for to++; to < len(bodies) && to-from < maxRows && size+len(bodies[to]) <= maxBytes; to++ {
				size += len(bodies[to])
			}
			if !yield(from, to) {
				return
			}
		}
	}
}

// Text replaces what a text column refuses, NUL and invalid UTF-8, with U+FFFD.
func Text(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// Wrap adds the failed action to err, and the fix if a table is missing. Wrap of nil is nil.
func Wrap(action string, err error) error {
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "42P01"), strings.Contains(err.Error(), "42S02"): // SQLSTATE: no such table
		return fmt.Errorf("%s: %w: create the tables with `consumer db migrate`", action, err)
	}
	return fmt.Errorf("%s: %w", action, err)
}
