// Package database, for applications, describes the SQL databases that hold the outbox and dead letters.
//
// Its subpackages postgres and mysql create the values, and only they link a SQL driver.
package database

import (
	"context"
	"database/sql"
	"reflect"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// Dialect is a family of databases that accept the same SQL.
type Dialect = sqldb.Dialect

// The supported dialects. MySQL includes MariaDB.
const (
	Postgres = sqldb.Postgres
	MySQL    = sqldb.MySQL
)

// DB is a connection pool with its dialect.
type DB struct {
	Pool    *sql.DB
	Dialect Dialect
	// Listen calls notify for each notification on a channel, until ctx ends or the
	// connection fails. If it is nil or returns errors.ErrUnsupported, the outbox relay only polls.
	Listen func(ctx context.Context, channel string, notify func()) error
	// SearchPath is PostgreSQL's search_path for the relay, dead letters and migrations.
	// Empty keeps the session's.
	SearchPath string
	// QueryOption, unless nil, precedes the arguments of every statement. postgres.New uses it
	// to turn off pgx's named statements, which collide behind a transaction pooler.
	QueryOption any
	// Credentials supply the password of each new connection of a pool from postgres.Open or mysql.Open. Set
	// them to a transport.PasswordFunc before the pool's first use.
	Credentials *secret.Credentials
}

// Migrate creates or updates the tables, as `consumer db migrate` does. It is safe to call
// at every start and from several hosts at once.
func (db *DB) Migrate(ctx context.Context) error {
	_, err := (*sqldb.DB)(db).Migrate(ctx)
	return err
}

// Close closes the pool.
func (db *DB) Close() error { return db.Pool.Close() }

// Tx is an open transaction of the application, which commits it or rolls it back.
type Tx struct {
	Dialect Dialect
	// Exec runs one statement in the transaction. It must pass the query to the SQL driver
	// unchanged: the placeholders are $1, $2, … on PostgreSQL and ? on MySQL.
	Exec func(ctx context.Context, query string, args ...any) error
	// Query is Exec for a statement that returns one row with one text. Without it, the transaction cannot
	// cancel a job, and a duplicate gets an id of its own, which leads to the first job.
	Query func(ctx context.Context, query string, args ...any) (string, error)
}

// NewTx adapts a transaction of any database/sql driver.
func NewTx(dialect Dialect, tx *sql.Tx) Tx {
	return Tx{
		Dialect: dialect,
		Exec: func(ctx context.Context, query string, args ...any) error {
			_, err := tx.ExecContext(ctx, query, args...)
			return err
		},
		Query: func(ctx context.Context, query string, args ...any) (text string, err error) {
			err = tx.QueryRowContext(ctx, query, args...).Scan(&text)
			return text, err
		},
	}
}

// PgxTx adapts a pgx.Tx. Its parameter only lists methods, so that this package does not link pgx.
// Commit keeps a pool or a connection from being passed by mistake.
func PgxTx[Result any](tx interface {
	Exec(ctx context.Context, query string, args ...any) (Result, error)
	Commit(ctx context.Context) error
}) Tx {
	return Tx{Dialect: Postgres, Query: pgxQuery(tx), Exec: func(ctx context.Context, query string, args ...any) error {
		_, err := tx.Exec(ctx, query, args...)
		return err
	}}
}

// pgxQuery returns nil unless tx has the QueryRow of pgx. No interface can list that method without naming pgx.Row.
func pgxQuery(tx any) func(context.Context, string, ...any) (string, error) {
	type row interface{ Scan(dest ...any) error }
	if tx == nil {
		return nil
	}
	queryRow := reflect.ValueOf(tx).MethodByName("QueryRow")
	if !queryRow.IsValid() || !queryRow.Type().IsVariadic() || !queryRow.Type().Out(0).Implements(reflect.TypeFor[row]()) {
		return nil
	}
	return func(ctx context.Context, query string, args ...any) (text string, err error) {
		results := queryRow.CallSlice([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(query), reflect.ValueOf(args)})
		err = results[0].Interface().(row).Scan(&text)
		return text, err
	}
}

// Driver opens the databases of one dialect that a config file names.
type Driver struct {
	Dialect Dialect
	// Open checks the URL and returns a pool without connecting.
	Open func(url string) (*DB, error)
}
