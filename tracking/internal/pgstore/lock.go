package pgstore

import (
	"context"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// The advisory locks. Their first key is the OID of consumer_tracking_writes, so each schema has its own.
const (
	// writeLock is needed to change a row of consumer_tracking_jobs, _logs or _terms, and to add or drop a field.
	writeLock = iota
	compactionLock
)

func (s *Store) lockedTable() string { return pgsql.Qualify(s.db.Schema(), "consumer_tracking_writes") }

func (s *Store) lock(which int32) pgsql.Statement {
	return pgsql.Exec("SELECT pg_advisory_xact_lock($1::text::regclass::oid::int, $2::int)", s.lockedTable(), which)
}

// beginLocked returns a transaction that has the write lock for its statements. Its commit does not
// wait for the disk. The caller closes it.
func (s *Store) beginLocked() *pgsql.Tx {
	tx := pgsql.Begin(s.db)
	tx.CommitAsync()
	tx.Queue(s.lock(writeLock))
	return tx
}

// runLocked is for changes that a crash of the server may undo, together with all later ones.
func (s *Store) runLocked(ctx context.Context, statements ...pgsql.Statement) error {
	tx := s.beginLocked()
	defer tx.Close()
	return tx.Commit(ctx, statements...)
}

// touchLastWrite gives a transaction a record in the server's log, so that its commit waits until the log is on disk.
const touchLastWrite = "SELECT FROM {schema}.consumer_tracking_writes ORDER BY position DESC LIMIT 1 FOR KEY SHARE"

// runDurably is runLocked that also waits for the disk, and for synchronous standbys. It does so in a
// second transaction, so that the writers of all hosts can share one flush.
func (s *Store) runDurably(ctx context.Context, statements ...pgsql.Statement) error {
	if s.writeFailed.Swap(false) {
		s.endStalledWriter(ctx)
	}
	tx := s.beginLocked()
	defer tx.Close()
	tx.Queue(statements...)
	tx.Chain(ctx)
	err := tx.Commit(ctx, pgsql.Exec(touchLastWrite))
	if err != nil {
		s.writeFailed.Store(true)
	}
	return err
}

const terminateStalled = `SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid)
	WHERE locktype = 'advisory' AND granted AND datname = current_database()
		AND classid = $1::text::regclass::oid AND objid::bigint = $2 AND objsubid = 2
		AND wait_event = 'ClientRead' AND xact_start < now() - interval '3 seconds'`

// endStalledWriter ends the session that has the write lock, if it waits for a client that froze or was
// cut off in the middle of its request. No timeout of the server covers that state, so all writers
// would wait until TCP gives up.
func (s *Store) endStalledWriter(ctx context.Context) {
	// The write that follows reports an outage. The session of another user is left to that user's hosts.
	_ = pgsql.Run(ctx, s.db, pgsql.Exec(terminateStalled, s.lockedTable(), int64(writeLock)))
}
