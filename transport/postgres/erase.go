package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

const (
	// erasePage is the most rows that one statement of an erasure reads.
	erasePage = 2000

	selectLastID = `SELECT coalesce(max(id), 0) FROM {schema}.consumer_jobs`

	// selectPageEnd returns the last of the $3 ids after $2, or an earlier one if the bodies of queue $1 exceed
	// $4 bytes. Pages follow the ids, because filing and retries move a row within every other index.
	selectPageEnd = `SELECT id FROM (
			SELECT id, sum(size) OVER (ORDER BY id) - size AS bytes_before FROM (
				SELECT id, CASE WHEN queue = $1 THEN octet_length(body) ELSE 0 END AS size
				FROM {schema}.consumer_jobs WHERE id > $2 ORDER BY id LIMIT $3) page) sized
		WHERE bytes_before < $4 ORDER BY id DESC LIMIT 1`

	// isErasable leaves a finished job to its worker, which has yet to tell the stores of the success.
	isErasable = `coalesce(owner, 0) = 0 AND NOT finished`

	// selectPage reads the rows of queue $1 with the ids after $2 and up to $3. OFFSET 0 keeps the
	// planner from reading the whole queue through its own index.
	selectPage = `SELECT ` + jobtable.RowColumns + `, ` + isErasable + `
		FROM (SELECT * FROM {schema}.consumer_jobs WHERE id > $2 AND id <= $3 OFFSET 0) page WHERE queue = $1`

	deleteErasable = `DELETE FROM {schema}.consumer_jobs WHERE id = ANY (ARRAY(
		SELECT id FROM {schema}.consumer_jobs WHERE id = ANY ($1) AND ` + isErasable + ` FOR UPDATE SKIP LOCKED))`

	// endRestsOfErased gives a turn to those of the keys $1 that rest for one of the jobs $2.
	endRestsOfErased = `UPDATE {schema}.consumer_job_keys SET turn_at = least(turn_at, clock_timestamp()), held_job = NULL, blocked_at = NULL
		WHERE id = ANY ($1) AND held_job = ANY ($2) AND claim IS NULL`
)

var _ brokerops.Eraser = (*Driver)(nil)

// Erase implements brokerops.Eraser. It locks only the rows that it deletes.
func (d *Driver) Erase(ctx context.Context, b core.Binding, e brokerops.Erasure) (held bool, err error) {
	_, err = d.resolve(b)
	if err != nil {
		return false, err
	}
	pass := erasure{Erasure: e, db: dbOf(d), binding: b}
	var last int64
	err = pass.wrap(broker.Run(ctx, dbOf(d).Shared, pgsql.Exec(selectLastID).Into(&last)))
	for after := int64(0); after < last && err == nil; {
		after, err = pass.page(ctx, after, last)
	}
	// The key of a job that its worker has just dropped would stay until its next turn.
	if err == nil && b.IsKeyed() {
		err = keytable.DeleteEmptyKeys(ctx, dbOf(d), b.Queue)
	}
	return pass.held, err
}

// erasure is one call of Erase.
type erasure struct {
	brokerops.Erasure
	db      *broker.Database
	binding core.Binding
	held    bool
}

func (e *erasure) wrap(err error) error {
	return e.db.WrapSetup("erase jobs of "+e.binding.Queue, err)
}

// page erases the matches among the next rows, and returns the id that it has reached.
func (e *erasure) page(ctx context.Context, after, last int64) (end int64, err error) {
	end = last
	err = broker.Run(ctx, e.db.Shared, pgsql.Exec(selectPageEnd, e.binding.Queue, after, erasePage, broker.MaxBatchBytes).Into(&end))
	if err != nil {
		return 0, e.wrap(err)
	}
	var rows []jobtable.Row
	var erasable []bool
	err = broker.Run(ctx, e.db.Shared, broker.Query(func(result pgsql.Row) error {
		var r jobtable.Row
		var mayErase bool
		err := result.Scan(append(r.Columns(), &mayErase)...)
		rows = append(rows, r)
		erasable = append(erasable, mayErase)
		return err
	}, selectPage, e.binding.Queue, after, end))
	if err != nil {
		return 0, e.wrap(err)
	}

	var matches []jobtable.Row
	var jobs []transport.StoredJob
	for i, r := range rows {
		job := r.Stored(&e.binding)
		job.Due = r.DueTime()
		if !e.Matches(job) {
			continue
		}
		if !erasable[i] {
			e.held = true
			continue
		}
		matches = append(matches, r)
		jobs = append(jobs, job)
	}
	if len(matches) == 0 {
		return end, nil
	}
	err = e.Prepare(jobs)
	if err != nil {
		return 0, err
	}
	return end, e.wrap(e.delete(ctx, matches))
}

// delete skips the rows that a worker has claimed since they were read.
func (e *erasure) delete(ctx context.Context, rows []jobtable.Row) (err error) {
	var ids []int64
	var jobIDs []string
	// The caller's binding may lack the ordering that the workers have.
	hasKeys := e.binding.IsKeyed()
	for _, r := range rows {
		ids = append(ids, r.ID)
		jobIDs = append(jobIDs, pgsql.Text(keyqueue.JobID(r.Body)))
		isFiled := !r.DueTime().Equal(r.Due.Time)
		hasKeys = hasKeys || isFiled
	}
	var deleted int64
	if hasKeys {
		deleted, err = e.deleteFromKeys(ctx, ids, jobIDs)
	} else {
		err = broker.Run(ctx, e.db.Shared, broker.Counted(&deleted, deleteErasable, ids))
	}
	e.held = e.held || deleted < int64(len(ids))
	return err
}

// deleteFromKeys updates the keys in the same transaction, so that none goes on waiting for a job that is gone.
func (e *erasure) deleteFromKeys(ctx context.Context, ids []int64, jobIDs []string) (deleted int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(e.db.Shared)
	defer tx.Close()
	keys := []keytable.ID{}
	err = tx.Send(ctx, broker.Query(func(result pgsql.Row) error {
		var key pgtype.UUID
		err := result.Scan(&key)
		deleted++
		if key.Valid && !slices.Contains(keys, key.Bytes) {
			keys = append(keys, key.Bytes)
		}
		return err
	}, deleteErasable+" RETURNING key_id", ids))
	if err != nil {
		return 0, err
	}
	tx.Queue(pgsql.Exec(endRestsOfErased, keys, jobIDs))
	tx.Queue(keytable.Tidy(keys, 0, new(int64))...)
	return deleted, tx.Commit(ctx, e.db.Notification(e.binding.Queue))
}
