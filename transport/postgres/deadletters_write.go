package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	moveToDeadLetters = `WITH job AS (DELETE FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2 AND owner <> 0 AND NOT finished RETURNING queue)
		INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
		SELECT $1, $2, queue, $3, $4, $5, $6, $7 FROM job`

	importDeadLetter = `INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
		VALUES (0, 0, $1, $2, $3, $4, $5, $6)`

	lockDeadLetters = `SELECT pg_advisory_xact_lock(hashtextextended('consumer_dead_jobs ' || $1, 0))`

	// countDeadLetters stops at $2.
	countDeadLetters = `SELECT count(*) FROM (SELECT FROM {schema}.consumer_dead_jobs WHERE queue = $1 LIMIT $2) letters`

	// deleteOldestDeadLetters deletes up to $3 of those that precede the newest $2.
	deleteOldestDeadLetters = `WITH dropped AS (DELETE FROM {schema}.consumer_dead_jobs WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM {schema}.consumer_dead_jobs WHERE queue = $1
				AND id <= (SELECT id FROM {schema}.consumer_dead_jobs WHERE queue = $1 ORDER BY id DESC OFFSET $2 LIMIT 1)
			ORDER BY id LIMIT $3 FOR UPDATE SKIP LOCKED)) RETURNING id, job_id)
		SELECT job_id FROM dropped ORDER BY id`
)

// deadLetterColumns returns the values of job_id, job_type, reason, error and record. id is that of a
// message which is no job, or "".
func deadLetterColumns(record *core.DeadRecord, id string) []any {
	stored := deadletter.Append(nil, record)
	var jobType string
	if record.Job != nil {
		id, jobType = record.Job.ID, record.Job.Type
	}
	if id == "" {
		id = deadletter.Read(stored).ID
	}
	return []any{pgsql.Text(id), pgsql.Text(jobType), pgsql.Text(record.Reason), pgsql.Text(deadletter.CutError(record.Error)), stored}
}

func deadLetterStatement(item *settlement) pgsql.Statement {
	record := *item.Dead
	prioritized := withPriority(record.Job, item.row.level)
	if prioritized != nil {
		record.Job = prioritized
	}
	return counted(&item.changed, moveToDeadLetters, append([]any{item.row.id, item.row.claim}, deadLetterColumns(&record, item.row.JobID())...)...)
}

var _ core.DeadSink = (*deadLetters)(nil)

// Store adds the dead letters of another process, subject to max_len and on_full.
func (l *deadLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	var errs []error
	for batch := range slices.Chunk(records, maxBatch) {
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
func (l *deadLetters) storeBatch(ctx context.Context, records []*core.DeadRecord) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	tx := pgsql.Begin(l.driver.shared)
	defer tx.Close()
	limit := deadLetterLimit{policy: l.binding.DeadLetters, queue: l.queue}
	room, err := limit.room(ctx, tx, len(records))
	if err != nil {
		return 0, err
	}
	for _, record := range records[:room] {
		tx.Queue(pgsql.Exec(importDeadLetter, append([]any{l.queue}, deadLetterColumns(record, "")...)...))
	}
	limit.dropOldest(tx)
	err = tx.Commit(ctx)
	if err != nil {
		return 0, err
	}
	if len(limit.dropped) > 0 {
		l.binding.Logger.Warn("dead letters dropped, the table is full (on_full: drop_oldest)", "queue", l.queue, "dropped", len(limit.dropped), "ids", limit.droppedIDs())
	}
	return room, nil
}

// deadLetterLimit enforces dead_letter.max_len in one transaction.
type deadLetterLimit struct {
	policy  core.DeadLetterPolicy
	queue   string
	applies bool
	dropped []string
}

// room returns how many of n dead letters may be added. It makes the writers of a limited queue take turns.
func (l *deadLetterLimit) room(ctx context.Context, tx *pgsql.Tx, n int) (int, error) {
	l.applies = l.policy.MaxLen > 0 && n > 0
	if !l.applies {
		return n, nil
	}
	tx.Queue(pgsql.Exec(lockDeadLetters, l.queue))
	if l.policy.OnFull == core.OnFullDropOldest {
		return n, nil
	}
	var count int64
	err := tx.Send(ctx, pgsql.Exec(countDeadLetters, l.queue, l.policy.MaxLen).Into(&count))
	return int(min(int64(n), l.policy.MaxLen-count)), err
}

// reserve refuses the items whose dead letters have no room.
func (l *deadLetterLimit) reserve(ctx context.Context, tx *pgsql.Tx, items []*settlement) error {
	var dead []*settlement
	for _, item := range items {
		if item.Verdict == core.VerdictDead {
			dead = append(dead, item)
		}
	}
	room, err := l.room(ctx, tx, len(dead))
	for _, item := range dead[room:] {
		item.refusal = core.ErrDeadLettersFull
	}
	return err
}

// dropOldest follows the inserts. It can drop more than a batch adds, so a lowered limit is reached in steps.
func (l *deadLetterLimit) dropOldest(tx *pgsql.Tx) {
	if l.applies && l.policy.OnFull == core.OnFullDropOldest {
		tx.Queue(pgsql.Column(&l.dropped, deleteOldestDeadLetters, l.queue, l.policy.MaxLen, 2*maxBatch))
	}
}

func (l *deadLetterLimit) droppedIDs() []string {
	ids := make([]string, len(l.dropped))
	for i, stored := range l.dropped {
		ids[i] = pgsql.FromText(stored)
	}
	return ids
}
