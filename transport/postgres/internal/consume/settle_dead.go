package consume

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// takeDeadJob lacks the value of the column record, and the FROM clause.
const takeDeadJob = `WITH job AS (DELETE FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2 AND owner <> 0 AND NOT finished RETURNING queue, body)
		INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
		SELECT $1, $2, queue, $3, $4, $5, $6, `

const MoveToDeadLetters = takeDeadJob + `$7 FROM job`

func queueDeadLetter(ctx context.Context, tx *pgsql.Tx, item *settlement) error {
	position, err := findLargePayload(ctx, tx, item)
	if err != nil {
		return err
	}
	record := *item.Dead
	prioritized := jobtable.WithPriority(record.Job, item.row.Level)
	if prioritized != nil {
		record.Job = prioritized
	}
	tx.Queue(pgsql.Exec(releaseFinished, item.row.ID, item.row.Claim))
	if position > 0 {
		tx.Queue(largeDeadLetterStatement(item, record, position))
		return nil
	}
	tx.Queue(broker.Counted(&item.changed, MoveToDeadLetters, append([]any{item.row.ID, item.row.Claim}, deadtable.Columns(&record, item.row.JobID())...)...))
	return nil
}

// reserveDeadLetters refuses the items whose dead letters have no room.
func reserveDeadLetters(ctx context.Context, l *deadtable.Limit, tx *pgsql.Tx, items []*settlement) error {
	var dead []*settlement
	for _, item := range items {
		if item.Verdict == core.VerdictDead {
			dead = append(dead, item)
		}
	}
	room, err := l.Room(ctx, tx, len(dead))
	for _, item := range dead[room:] {
		item.refusal = core.ErrDeadLettersFull
	}
	return err
}

// releaseFinished keeps a job that has committed from becoming a dead letter. Its next delivery succeeds.
const releaseFinished = `UPDATE {schema}.consumer_jobs SET owner = NULL WHERE id = $1 AND claim = $2 AND owner <> 0 AND finished`
