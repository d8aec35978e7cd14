package broker

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// ShortLockWait outlasts the claim of another worker, which locks a row for a moment. A handler's transaction may do so for long.
var ShortLockWait = pgsql.LimitLockWait(250 * time.Millisecond)

const (
	// CommandTimeout bounds a transaction whose caller sets no earlier deadline.
	CommandTimeout = 30 * time.Second

	// One statement moves at most this many jobs, and stops after the job that reaches this many bytes.
	MaxBatch      = 1000
	MaxBatchBytes = 4 << 20
)

// Run sends statements as one transaction, which takes at most CommandTimeout.
func Run(ctx context.Context, db pgsql.DB, statements ...pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, CommandTimeout)
	defer cancel()
	return pgsql.Run(ctx, db, statements...)
}

// Read is Run for the queries that pgsql.Read takes.
func Read(ctx context.Context, db pgsql.DB, queries ...pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, CommandTimeout)
	defer cancel()
	return pgsql.Read(ctx, db, queries...)
}

// RunUnlessLocked is run, but fails with CodeLockTimeout if another session keeps a table locked.
// limitWait is the statement that sets lock_timeout.
func RunUnlessLocked(ctx context.Context, db pgsql.DB, limitWait string, statements ...pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(db)
	defer tx.Close()
	err := tx.Send(ctx, pgsql.Exec(limitWait)) // preparing the statements takes a lock too
	if err != nil {
		return err
	}
	return tx.Commit(ctx, statements...)
}

// Query returns a statement that calls each for every row of its result.
func Query(each func(pgsql.Row) error, sql string, args ...any) pgsql.Statement {
	return pgsql.Statement{SQL: sql, Args: args, Each: each}
}

// Counted returns a statement that stores the number of changed rows in affected.
func Counted(affected *int64, sql string, args ...any) pgsql.Statement {
	return pgsql.Statement{SQL: sql, Args: args, Affected: affected}
}

// Microseconds rounds a delay up, so that no job is early.
func Microseconds(delay time.Duration) int64 {
	if delay <= 0 {
		return 0
	}
	return (delay - 1).Microseconds() + 1
}
