package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport"
)

const (
	// resumeKey returns the first job of the key with an id from $1 to $2. A worker without an ordering may have taken the held one.
	resumeKey = `UPDATE {schema}.consumer_job_keys known SET turn_at = least(turn_at, clock_timestamp()) WHERE id BETWEEN $1 AND $2 AND held_job = $3
		RETURNING (SELECT body FROM {schema}.consumer_jobs
			WHERE key_id = known.id AND due_at >= known.from_at AND due_at < ` + filedUntil + ` ORDER BY due_at, id LIMIT 1)`

	// selectEmptyKeys returns up to $2 keys of queue $1 that have no job.
	selectEmptyKeys = `SELECT id FROM {schema}.consumer_job_keys known WHERE queue = $1 AND isfinite(turn_at) AND claim IS NULL AND (
		SELECT true FROM {schema}.consumer_jobs WHERE key_id = known.id AND due_at >= known.from_at AND due_at < ` + filedUntil + ` LIMIT 1) IS NULL LIMIT $2`
)

var (
	_ transport.KeyResumer = (*Driver)(nil)
	_ core.RetryHolder     = (*source)(nil)
)

// ResumeKey implements transport.KeyResumer.
func (d *Driver) ResumeKey(ctx context.Context, b core.Binding, key, jobID string) (isFirst bool, err error) {
	_, err = d.resolve(b)
	if err != nil {
		return false, err
	}
	var first []byte
	id := idOfKey(b.Queue, 0, key)
	err = run(ctx, d.shared, pgsql.Exec(resumeKey, lowestID(id), highestID(id), pgsql.Text(jobID)).Into(&first), d.notification(b.Queue))
	d.watcher.announce(b.Queue)
	return first != nil && keyqueue.JobID(first) == jobID, d.wrapSetup("resume a key of "+b.Queue, err)
}

// HeldRetries implements core.RetryHolder. After an error it returns none, and the keeper reports the outage.
func (s *source) HeldRetries() (held []*core.Delivery) {
	if s.keys == nil {
		return nil
	}
	err := run(s.fetching, s.driver.work, query(func(row pgsql.Row) error {
		var id keyID
		var body []byte
		err := row.Scan(&id, &body)
		held = append(held, &core.Delivery{Body: body, Native: id})
		return err
	}, selectHeld, s.binding.Queue, s.keys.heldOffset, keyqueue.HeldPage, maxBatchBytes))
	if err != nil {
		return nil
	}
	s.keys.heldOffset = keyqueue.NextOffset(s.keys.heldOffset, held)
	return held
}

// Expedite implements core.RetryHolder. After an error the engine finds the same jobs again.
func (s *source) Expedite(deliveries []*core.Delivery) {
	var statements []pgsql.Statement
	for _, d := range deliveries {
		statements = append(statements, pgsql.Exec(resumeKey, d.Native, d.Native, pgsql.Text(keyqueue.JobID(d.Body))))
	}
	if len(statements) > 0 && run(s.fetching, s.driver.work, statements...) == nil {
		s.driver.watcher.announce(s.binding.Queue)
	}
}

// deleteEmptyKeys follows the removal of jobs. A key that rests would otherwise hold back the next job that it gets.
func (d *Driver) deleteEmptyKeys(ctx context.Context, queue string) error {
	for {
		var ids []keyID
		var removed int64
		err := run(ctx, d.shared, pgsql.Column(&ids, selectEmptyKeys, queue, maxBatch))
		if err == nil && len(ids) > 0 {
			err = run(ctx, d.shared, tidy(ids, 0, &removed)...)
		}
		if err != nil || removed == 0 {
			return d.wrapSetup("delete the keys of "+queue, err)
		}
	}
}
