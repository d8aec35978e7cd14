package pgxdb

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// MinPoolSize leaves one connection each for notifications, leases, jobs and stores.
const MinPoolSize = 4

// selectHalfLimit returns half of the CONNECTION LIMIT of the user or the database, but at most $1.
const selectHalfLimit = `SELECT least($1::int,
	(SELECT rolconnlimit / 2 FROM pg_roles WHERE rolname = session_user AND rolconnlimit >= 0 AND NOT rolsuper),
	(SELECT datconnlimit / 2 FROM pg_database WHERE datname = current_database() AND datconnlimit >= 0))`

// learnShare sizes a default budget, which starts at the minimum. An application often has the same
// user, so the pool leaves it half of a low limit.
func (s *source) learnShare(ctx context.Context, c *conn) {
	if !s.needsShare.CompareAndSwap(true, false) {
		return
	}
	share := DefaultPoolSize
	if c.prepares { // A pooler waits for a connection of its own instead of refusing one.
		err := c.pooled.QueryRow(ctx, selectHalfLimit, pgx.QueryExecModeExec, share).Scan(&share)
		s.needsShare.Store(err != nil && c.pooled.Conn().IsClosed())
	}
	if !s.needsShare.Load() {
		s.budget.resize(max(share, MinPoolSize))
	}
}

// Size returns the most connections that a pool of the DB's own opens.
func (db *DB) Size() int { return db.budget.currentSize() }
