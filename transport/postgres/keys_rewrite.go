package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

const (
	// selectFirst returns the first job of the key with an id from $1 to $2, if that key waits for the job $3.
	selectFirst = `SELECT job.id, job.body FROM {schema}.consumer_job_keys known, LATERAL (SELECT id, body FROM {schema}.consumer_jobs
			WHERE key_id = known.id AND due_at >= known.from_at AND due_at < ` + jobtable.FiledUntil + ` ORDER BY due_at, id LIMIT 1) job
		WHERE known.id BETWEEN $1 AND $2 AND held_job = $3`

	rewriteWaiting = `UPDATE {schema}.consumer_jobs SET body = $3, direct = false WHERE id = $1 AND body = $2 AND ` + isErasable
)

// RewriteFirst replaces the body of the job that has returned to the front of an ordering key. It reports false if the
// job with this id does not wait there. Editing a job calls it.
func (d *Driver) RewriteFirst(ctx context.Context, b core.Binding, key, jobID string, rewrite func([]byte) ([]byte, error)) (bool, error) {
	_, err := d.resolve(b)
	if err != nil {
		return false, err
	}
	var row, changed int64
	var old []byte
	id := keytable.IDOf(b.Queue, 0, key)
	err = broker.Run(ctx, dbOf(d).Shared, pgsql.Exec(selectFirst, keytable.LowestID(id), keytable.HighestID(id), pgsql.Text(jobID)).Into(&row, &old))
	if err != nil || keyqueue.JobID(old) != jobID {
		return false, dbOf(d).WrapSetup("edit a job of "+b.Queue, err)
	}
	body, err := rewrite(old)
	if err != nil {
		return false, err
	}
	err = broker.Run(ctx, dbOf(d).Shared, broker.Counted(&changed, rewriteWaiting, row, old, body))
	return changed > 0, dbOf(d).WrapSetup("edit a job of "+b.Queue, err)
}
