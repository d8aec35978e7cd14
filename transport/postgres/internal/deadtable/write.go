package deadtable

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

const (
	importDeadLetter = `INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
		VALUES (0, 0, $1, $2, $3, $4, $5, $6)`

	lockDeadLetters = `SELECT pg_advisory_xact_lock(hashtextextended('consumer_dead_jobs ' || $1, 0))`

	// SelectCount stops at $2.
	SelectCount = `SELECT count(*) FROM (SELECT FROM {schema}.consumer_dead_jobs WHERE queue = $1 LIMIT $2) letters`

	// deleteOldestDeadLetters deletes up to $3 of those that precede the newest $2.
	deleteOldestDeadLetters = `WITH dropped AS (DELETE FROM {schema}.consumer_dead_jobs WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM {schema}.consumer_dead_jobs WHERE queue = $1
				AND id <= (SELECT id FROM {schema}.consumer_dead_jobs WHERE queue = $1 ORDER BY id DESC OFFSET $2 LIMIT 1)
			ORDER BY id LIMIT $3 FOR UPDATE SKIP LOCKED)) RETURNING id, job_id)
		SELECT job_id FROM dropped ORDER BY id`
)

// Columns returns the values of job_id, job_type, reason, error and record. id is that of a
// message which is no job, or "".
func Columns(record *core.DeadRecord, id string) []any {
	stored := deadletter.Append(nil, record)
	var jobType string
	if record.Job != nil {
		id, jobType = record.Job.ID, record.Job.Type
	}
	if id == "" {
		id = deadletter.Read(stored).ID
	}
	return []any{pgsql.Text(id), pgsql.Text(jobType), pgsql.Text(record.Reason), pgsql.Text(errtext.ForRecord(record.Error)), stored}
}

var _ core.DeadSink = (*Store)(nil)

// Store adds the dead letters of another process, subject to max_len and on_full.
func (l *Store) Store(ctx context.Context, records []*core.DeadRecord) []error {
	var errs []error
	for batch := range slices.Chunk(records, broker.MaxBatch) {
		stored, err := l.storeBatch(ctx, batch)
		errs = append(errs, make([]error, stored)...)
		errs = append(errs, slices.Repeat([]error{cmp.Or(l.wrap("store", err), core.ErrDeadLettersFull)}, len(batch)-stored)...)
	}
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

// storeBatch returns how many of the first records it has stored.
func (l *Store) storeBatch(ctx context.Context, records []*core.DeadRecord) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(l.db.Shared)
	defer tx.Close()
	limit := Limit{Policy: l.binding.DeadLetters, Queue: l.queue}
	room, err := limit.Room(ctx, tx, len(records))
	if err != nil {
		return 0, err
	}
	for _, record := range records[:room] {
		tx.Queue(pgsql.Exec(importDeadLetter, append([]any{l.queue}, Columns(record, "")...)...))
	}
	limit.DropOldest(tx)
	err = tx.Commit(ctx)
	if err != nil {
		return 0, err
	}
	if len(limit.Dropped) > 0 {
		l.binding.Logger.Warn("dead letters dropped, the table is full (on_full: drop_oldest)", "queue", l.queue, "dropped", len(limit.Dropped), "ids", limit.DroppedIDs())
	}
	return room, nil
}

// Limit enforces dead_letter.max_len in one transaction.
type Limit struct {
	Policy  core.DeadLetterPolicy
	Queue   string
	applies bool
	Dropped []string
}

// Room returns how many of n dead letters may be added. It makes the writers of a limited queue take turns.
func (l *Limit) Room(ctx context.Context, tx *pgsql.Tx, n int) (int, error) {
	l.applies = l.Policy.MaxLen > 0 && n > 0
	if !l.applies {
		return n, nil
	}
	tx.Queue(pgsql.Exec(lockDeadLetters, l.Queue))
	if l.Policy.OnFull == core.OnFullDropOldest {
		return n, nil
	}
	var count int64
	err := tx.Send(ctx, pgsql.Exec(SelectCount, l.Queue, l.Policy.MaxLen).Into(&count))
	return int(min(int64(n), l.Policy.MaxLen-count)), err
}

// DropOldest follows the inserts. It can drop more than a batch adds, so a lowered limit is reached in steps.
func (l *Limit) DropOldest(tx *pgsql.Tx) {
	if l.applies && l.Policy.OnFull == core.OnFullDropOldest {
		tx.Queue(pgsql.Column(&l.Dropped, deleteOldestDeadLetters, l.Queue, l.Policy.MaxLen, 2*broker.MaxBatch))
	}
}

// DroppedIDs returns the job IDs that DropOldest has deleted.
func (l *Limit) DroppedIDs() []string {
	ids := make([]string, len(l.Dropped))
	for i, stored := range l.Dropped {
		ids[i] = pgsql.FromText(stored)
	}
	return ids
}
