package pgxdb

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// FullPool is for a database that does not answer. It names the pool of a pooler that accepts a login, but runs no
// query before ctx ends. A server does both or neither, and the result is then "".
func (db *DB) FullPool(ctx context.Context) string {
	config := db.pool.Config().ConnConfig
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close(ctx) }()
	err = conn.Ping(ctx)
	if err == nil || ctx.Err() == nil {
		return ""
	}
	return fmt.Sprintf("the pool of database %s and user %s", cmp.Or(config.Database, config.User), config.User)
}
