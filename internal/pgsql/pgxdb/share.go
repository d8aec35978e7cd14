package pgxdb

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// MinPoolSize leaves one connection each for notifications, leases, jobs and stores.
const MinPoolSize = 4

const (
	// minShare keeps leases apart from other work. Such a host polls instead of listening.
	minShare = 2
	// minListeningSize has a further connection for notifications. It applies until the share is known.
	minListeningSize = 3
)

// selectShare returns a quarter of the CONNECTION LIMIT of the user or the database, but at most $1.
const selectShare = `SELECT least($1::int,
	(SELECT rolconnlimit / 4 FROM pg_roles WHERE rolname = session_user AND rolconnlimit >= 0 AND NOT rolsuper),
	(SELECT datconnlimit / 4 FROM pg_database WHERE datname = current_database() AND datconnlimit >= 0))`

// learnShare sizes a default budget. An application often has the same user, so the two hosts of a
// rolling deploy leave it half of a low limit.
func (s *source) learnShare(ctx context.Context, c *conn) {
	if !s.needsShare.CompareAndSwap(true, false) {
		return
	}
	share := DefaultPoolSize
	if c.session.isDirect { // A pooler waits for a connection of its own instead of refusing one.
		err := c.pooled.QueryRow(ctx, selectShare, pgx.QueryExecModeExec, share).Scan(&share)
		s.needsShare.Store(err != nil && c.pooled.Conn().IsClosed())
	}
	if !s.needsShare.Load() {
		s.budget.resize(max(share, minShare))
	}
}

// Size returns the most connections that a pool of the DB's own opens.
func (db *DB) Size() int { return db.budget.currentSize() }
