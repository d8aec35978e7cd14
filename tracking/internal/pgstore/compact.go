package pgstore

import (
	"context"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// compactionInterval is the number of writes between two compactions.
	compactionInterval = 32

	keptWrites = 2000
	keptEvents = 20_000 // if the writes are large
)

const (
	// planCompaction finds the newest write that is not needed any more. The lower bounds here and in
	// deleteWrites pass over the dead rows that an old snapshot keeps.
	planCompaction = `SELECT done.counted_to, last.position, done.deleted_to,
			coalesce((SELECT position FROM {schema}.consumer_tracking_writes
				WHERE position > done.deleted_to AND (number <= last.number - $1 OR event_count <= last.event_count - $2)
				ORDER BY position DESC LIMIT 1), done.deleted_to)
		FROM ` + lastWrite + `, (SELECT coalesce(max(counted_to), 0) AS counted_to, coalesce(max(deleted_to), 0) AS deleted_to
			FROM {schema}.consumer_tracking_compaction) done`

	addDeltas = `INSERT INTO {schema}.consumer_tracking_counts AS c (process, type, state, jobs)
		SELECT process, type, state, sum(jobs) FROM ` + writtenDeltas + ` WHERE position > $1 AND position <= $2
		GROUP BY process, type, state HAVING sum(jobs) <> 0
		ON CONFLICT (process, type, state) DO UPDATE SET jobs = c.jobs + excluded.jobs`
	deleteZeroCounts = "DELETE FROM {schema}.consumer_tracking_counts WHERE jobs = 0"
	deleteWrites     = "DELETE FROM {schema}.consumer_tracking_writes WHERE position > $1 AND position <= $2"
	noteCompaction   = `INSERT INTO {schema}.consumer_tracking_compaction (counted_to, deleted_to) VALUES ($1, $2)
		ON CONFLICT (only_row) DO UPDATE SET counted_to = excluded.counted_to, deleted_to = excluded.deleted_to`
)

// compact adds the latest writes to the counts, and deletes the oldest writes and unused fields. Other
// writers go on meanwhile.
func (s *Store) compact(ctx context.Context) error {
	hasUnusedField, err := s.compactWrites(ctx)
	if err != nil || !hasUnusedField {
		return err
	}
	return s.dropUnusedFields(ctx)
}

func (s *Store) compactWrites(ctx context.Context) (hasUnusedField bool, err error) {
	tx := pgsql.Begin(s.db)
	defer tx.Close()
	tx.CommitAsync()
	var countFrom, countTo, deleteFrom, deleteTo int64
	plan := pgsql.Exec(planCompaction, int64(keptWrites), int64(keptEvents)).Into(&countFrom, &countTo, &deleteFrom, &deleteTo)
	err = tx.Send(ctx, s.lock(compactionLock), plan)
	if err != nil {
		return false, err
	}
	err = tx.Commit(ctx,
		pgsql.Exec(addDeltas, countFrom, countTo),
		pgsql.Exec(deleteZeroCounts),
		pgsql.Exec(deleteWrites, deleteFrom, deleteTo),
		pgsql.Exec(noteCompaction, countTo, deleteTo),
		pgsql.Exec(findUnusedField).Into(&hasUnusedField),
	)
	return hasUnusedField, err
}
