package pgxdb

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// FullPool is for a database that does not answer. It names the pool of a pooler that accepts a login, but runs no
// query before ctx ends. Otherwise the result is "".
func (db *DB) FullPool(ctx context.Context) string {
	config := db.pool.Config().ConnConfig
	conn, err := db.connectBesidePool(ctx, config)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close(ctx) }()
	// A pooler makes up the process id. One that Linux could have assigned belongs to a server that is only slow.
	const maxPID = 1 << 22
	if conn.PID() <= maxPID {
		return ""
	}
	err = conn.Ping(ctx)
	if err == nil || ctx.Err() == nil {
		return ""
	}
	return fmt.Sprintf("the pool of database %s and user %s", cmp.Or(config.Database, config.User), config.User)
}

// LacksStandby is for a database that does not answer, because commits that wait may hold all its connections.
func (db *DB) LacksStandby(ctx context.Context) bool {
	return db.queryBesidePool(ctx, "SELECT 1 WHERE "+pgsql.LacksStandby) != ""
}

// TableLock describes the lock that stops the writes to one of the tables, or returns "". It needs no connection of
// the pool, which those writes may have filled.
func (db *DB) TableLock(ctx context.Context) string {
	return db.queryBesidePool(ctx, pgsql.SelectTableLock(db.schema))
}

// queryBesidePool returns the first value of the result, or "" if there is none or the query fails.
func (db *DB) queryBesidePool(ctx context.Context, sql string) string {
	conn, err := db.connectBesidePool(ctx, db.pool.Config().ConnConfig)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close(ctx) }()
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil || len(results[0].Rows) == 0 {
		return ""
	}
	return string(results[0].Rows[0][0])
}

func (db *DB) connectBesidePool(ctx context.Context, config *pgx.ConnConfig) (*pgconn.PgConn, error) {
	prepare := db.pool.Config().BeforeConnect
	if prepare != nil {
		if err := prepare(ctx, config); err != nil {
			return nil, err
		}
	}
	return pgconn.ConnectConfig(ctx, &config.Config)
}
