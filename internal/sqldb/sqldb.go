// Package sqldb holds what the outbox and SQL dead letters share: dialects, transactions,
// locks, migrations and permission checks. It imports no SQL driver.
package sqldb

import (
	"context"
	"database/sql"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/secret"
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
	scheme, _, _ := strings.Cut(url, "//")
	switch scheme {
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

// pick returns the text for the dialect.
func (d Dialect) pick(postgres, mysql string) string {
	if d == MySQL {
		return mysql
	}
	return postgres
}

// Insert returns an INSERT statement that repeats row, a list of placeholders, for each row.
func Insert(table string, columns []string, row string, rows int) string {
	return "INSERT INTO " + table + " (" + strings.Join(columns, ", ") + ") VALUES (" + row + strings.Repeat("),("+row, rows-1) + ")"
}

// DB is a connection pool with its dialect. It has the fields of database.DB. Run statements
// through Read, Write or TryLock, because the pool's sessions may have any settings.
type DB struct {
	Pool        *sql.DB
	Dialect     Dialect
	Listen      func(ctx context.Context, channel string, notify func()) error
	SearchPath  string
	QueryOption any
	Credentials *secret.Credentials
}

// HasID returns a condition that selects rows by id. Without the range, PostgreSQL reads all
// rows of the process if its statistics date from when the table was empty.
func (d Dialect) HasID(ids []int64) string {
	if len(ids) == 0 {
		return "1 = 0"
	}
	return fmt.Sprintf("id BETWEEN %d AND %d AND "+d.pick("id = ANY('{%s}')", "id IN (%s)"), slices.Min(ids), slices.Max(ids), joinIDs(ids))
}

func joinIDs(ids []int64) string {
	var list []byte
	for _, id := range ids {
		list = strconv.AppendInt(append(list, ','), id, 10)
	}
	return strings.TrimPrefix(string(list), ",")
}

// Delete removes rows of one process by id and returns how many it removed.
func (tx *Tx) Delete(ctx context.Context, table, process string, ids []int64) (int64, error) {
	query, args := "DELETE FROM "+table+" WHERE process = ? AND "+Postgres.HasID(ids), []any{process}
	if tx.db.Dialect == MySQL {
		// With IN, InnoDB may scan the table and wait for rows that are not committed yet.
		query = "DELETE t FROM JSON_TABLE(?, '$[*]' COLUMNS (id bigint PATH '$')) ids STRAIGHT_JOIN " +
			table + " t FORCE INDEX (PRIMARY) ON t.id = ids.id WHERE t.process = ?"
		args = []any{"[" + joinIDs(ids) + "]", process}
	}
	result, err := tx.exec(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

const (
	maxChunkRows  = 500
	maxChunkBytes = 256 << 10 // the statement fits a max_allowed_packet of 1 MiB
)

// Chunks splits bodies into index ranges that each fit one INSERT statement.
func Chunks(bodies []string) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 0; from < len(bodies); from = to {
			size := len(bodies[from])
			for to++; to < len(bodies) && to-from < maxChunkRows && size+len(bodies[to]) <= maxChunkBytes; to++ {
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
		return fmt.Errorf("%s: %w: create the tables with `consumer db migrate`, or in Go with database.DB.Migrate", action, err)
	}
	return fmt.Errorf("%s: %w", action, err)
}
