package postgres

import (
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

func deadLetterStatement(item *settlement) pgsql.Statement {
	record := *item.Dead
	prioritized := withPriority(record.Job, item.row.level)
	if prioritized != nil {
		record.Job = prioritized
	}
	stored := deadletter.Append(nil, &record)
	var id, jobType string
	if record.Job != nil {
		id, jobType = record.Job.ID, record.Job.Type
	}
	if id == "" {
		id = deadletter.Read(stored).ID
	}
	return counted(&item.changed, moveToDeadLetters, item.row.id, item.row.claim,
		pgsql.Text(id), pgsql.Text(jobType), pgsql.Text(record.Reason), pgsql.Text(deadletter.CutError(record.Error)), stored)
}

// deadLetterLimit enforces dead_letter.max_len in one transaction.
type deadLetterLimit struct {
	policy  core.DeadLetterPolicy
	queue   string
	applies bool
	dropped []string
}

// reserve makes the workers of a queue add dead letters in turn, and refuses the items that have no room.
func (l *deadLetterLimit) reserve(ctx context.Context, tx *pgsql.Tx, items []*settlement) error {
	isDead := func(item *settlement) bool { return item.Verdict == core.VerdictDead }
	l.applies = l.policy.MaxLen > 0 && slices.ContainsFunc(items, isDead)
	if !l.applies {
		return nil
	}
	tx.Queue(pgsql.Exec(lockDeadLetters, l.queue))
	if l.policy.OnFull == core.OnFullDropOldest {
		return nil
	}
	var count int64
	err := tx.Send(ctx, pgsql.Exec(countDeadLetters, l.queue, l.policy.MaxLen).Into(&count))
	for _, item := range items {
		if !isDead(item) {
			continue
		}
		count++
		if count > l.policy.MaxLen {
			item.refusal = core.ErrDeadLettersFull
		}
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
