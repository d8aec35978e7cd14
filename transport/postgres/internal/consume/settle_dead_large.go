package consume

import (
	"bytes"
	"context"
	"crypto/sha256"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
)

// A payload that is sent to the server is copied three times: into the dead letter, and twice by pgx. So the
// server takes a large one from the job's row.

// largePayload is the size from which that is worth a round trip.
const largePayload = 1 << 20

const (
	// lockIfBodyHas finds the row if its $4 bytes from the position $3 have the hash $5.
	lockIfBodyHas = `SELECT true FROM {schema}.consumer_jobs
		WHERE id = $1 AND claim = $2 AND sha256(substring(body FROM $3::int FOR $4::int)) = $5 FOR UPDATE`

	// moveWithPayload is MoveToDeadLetters for a record that has {} at the position $8, in place of $10 bytes from the position $9.
	moveWithPayload = takeDeadJob + `overlay($7::bytea PLACING substring(body FROM $9::int FOR $10::int) FROM $8::int FOR 2) FROM job`
)

// findLargePayload returns the position of the dead letter's payload in the body of its row, counted from 1, and locks
// the row. It returns 0 if the payload must be sent. A checkpoint, for example, may have changed the body since the claim.
func findLargePayload(ctx context.Context, tx *pgsql.Tx, item *settlement) (int, error) {
	job := item.Dead.Job
	if job == nil || len(job.Payload) < largePayload {
		return 0, nil
	}
	// In other jobs, the encoding or the id may depend on the payload.
	isPlainEnvelope := job.ID != "" && job.Format != core.FormatDelayQueue && job.Origin() == nil
	position := bytes.Index(item.D.Body, job.Payload) + 1
	if !isPlainEnvelope || position == 0 {
		return 0, nil
	}
	hash := sha256.Sum256(job.Payload)
	var isThere bool
	err := tx.Send(ctx, pgsql.Exec(lockIfBodyHas, item.row.ID, item.row.Claim, position, len(job.Payload), hash[:]).Into(&isThere))
	if !isThere {
		return 0, err
	}
	return position, err
}

// largeDeadLetterStatement takes the result of findLargePayload.
func largeDeadLetterStatement(item *settlement, record core.DeadRecord, position int) pgsql.Statement {
	job := *record.Job
	size := len(job.Payload)
	job.Payload = []byte("{}")
	record.Job = &job
	columns := deadtable.Columns(&record, "")
	// Only the id and the type precede this member, and their quotes are escaped.
	const member = `,"payload":`
	gap := bytes.Index(columns[len(columns)-1].([]byte), []byte(member)) + len(member) + 1
	args := append([]any{item.row.ID, item.row.Claim}, columns...)
	return broker.Counted(&item.changed, moveWithPayload, append(args, gap, position, size)...)
}
