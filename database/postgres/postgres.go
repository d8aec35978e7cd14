// Package postgres, for applications, connects the outbox and SQL dead letters to PostgreSQL through pgx. It
// also adapts an application's transactions for Client.WithTx and FinishInTx.
package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// Driver opens the postgres:// and postgresql:// URLs of a config file.
func Driver() database.Driver { return database.Driver{Dialect: database.Postgres, Open: Open} }

// Open returns a pool for a URL that pgx accepts. It also understands common parameters of
// other clients, such as schema. It connects on first use.
func Open(url string) (*database.DB, error) {
	config, poolSize, err := pgxdb.ParseURL(url)
	if err != nil {
		return nil, err
	}
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "consumer")
	var db *database.DB
	// The caller may replace the credentials until the first connection.
	hook := sync.OnceValue(func() func(context.Context, *pgx.ConnConfig) error {
		return pgxdb.BeforeConnect(url, config, cmp.Or(db.Credentials, new(secret.Credentials)))
	})
	var replacements atomic.Int64
	beforeConnect := pgxdb.FollowRotation(config,
		func(ctx context.Context, connection *pgx.ConnConfig) error { return hook()(ctx, connection) },
		func() { replacements.Add(1) })
	options := append(discardReplaced(&replacements), stdlib.OptionBeforeConnect(beforeConnect))
	db = New(sqldb.NewPool(newConnector(config, options), poolSize))
	db.Credentials = new(secret.Credentials)
	db.SearchPath = config.RuntimeParams["search_path"]
	return db, nil
}

// discardReplaced makes a pool drop the connections from before the latest replacement, as it would use them again.
func discardReplaced(replacements *atomic.Int64) []stdlib.OptionOpenDB {
	const key = "consumer.replacements"
	return []stdlib.OptionOpenDB{
		stdlib.OptionAfterConnect(func(_ context.Context, conn *pgx.Conn) error {
			conn.PgConn().CustomData()[key] = replacements.Load()
			return nil
		}),
		stdlib.OptionResetSession(func(_ context.Context, conn *pgx.Conn) error {
			if conn.PgConn().CustomData()[key] != replacements.Load() {
				return driver.ErrBadConn
			}
			return nil
		}),
	}
}

// New uses an existing pool. If its driver is pgx, a relay keeps one connection for LISTEN.
// For a pgxpool.Pool, pass stdlib.OpenDBFromPool(pool).
func New(pool *sql.DB) *database.DB {
	db := &database.DB{Pool: pool, Dialect: database.Postgres}
	if _, isPgx := pool.Driver().(*stdlib.Driver); !isPgx {
		return db
	}
	db.QueryOption = pgx.QueryExecModeExec
	if pool.Stats().MaxOpenConnections != 1 {
		db.Listen = func(ctx context.Context, channel string, notify func()) error {
			return listen(ctx, pool, channel, notify)
		}
	}
	return db
}

// Tx adapts a database/sql transaction for publishing through the outbox.
func Tx(tx *sql.Tx) database.Tx { return database.NewTx(database.Postgres, tx) }

// PgxTx is [database.PgxTx].
func PgxTx(tx pgx.Tx) database.Tx { return database.PgxTx(tx) }

func listen(ctx context.Context, pool *sql.DB, channel string, notify func()) error {
	pooled, err := pool.Conn(ctx)
	if err != nil {
		return err
	}
	_ = pooled.Raw(func(raw any) error {
		wrapper, ok := raw.(*stdlib.Conn)
		if !ok {
			err = errors.New("the pool wraps its pgx connections")
			return driver.ErrBadConn
		}
		conn := wrapper.Conn()
		err = checkDirect(ctx, conn)
		if err == nil {
			_, err = conn.Exec(ctx, "SET idle_session_timeout = 0; LISTEN "+pgx.Identifier{channel}.Sanitize())
		}
		for err == nil {
			notify()
			_, err = conn.WaitForNotification(ctx)
		}
		// A connection that still listens must not return to the application's pool.
		_ = conn.Close(ctx)
		return driver.ErrBadConn
	})
	return err
}

// checkDirect fails behind a pooler, where LISTEN would stay active on a server connection
// that other clients use.
func checkDirect(ctx context.Context, conn *pgx.Conn) error {
	direct, err := pgxdb.IsDirect(ctx, conn)
	if err == nil && !direct {
		return fmt.Errorf("LISTEN through a connection pooler: %w", errors.ErrUnsupported)
	}
	return err
}
