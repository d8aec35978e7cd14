package postgres

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

const (
	// drainTimeout bounds how long a batch stays locked while it is stored elsewhere.
	drainTimeout = 5 * time.Minute
)

// takeStatement locks the next rows. It leaves a finished job to its worker, since a copy of it would run again.
func takeStatement(condition string) string {
	return `SELECT ` + jobtable.RowColumns + `, ctid::text FROM {schema}.consumer_jobs
		WHERE ctid = ANY (` + jobtable.NextRows(condition+` AND coalesce(owner, 0) = 0 AND NOT finished`, "") + `)`
}

const (
	// deleteTaken deletes the rows $1, which their locks have kept in place.
	deleteTaken = `DELETE FROM {schema}.consumer_jobs WHERE ctid = ANY ($1::text[]::tid[])`

	// deleteTakenFromKeys also ends the rests of their keys. A drain takes the first job of a key first, so the job
	// for which the others have waited is gone.
	deleteTakenFromKeys = `WITH deleted AS (` + deleteTaken + ` RETURNING key_id)
		UPDATE {schema}.consumer_job_keys SET turn_at = least(turn_at, clock_timestamp()), held_job = NULL, blocked_at = NULL
		WHERE id = ANY (ARRAY(SELECT key_id FROM deleted)) AND held_job IS NOT NULL AND claim IS NULL`
)

var (
	takeReady   = takeStatement("due_at <= now()")
	takeWaiting = takeStatement("true")
)

func peekStatement(order string) string {
	return `SELECT ` + jobtable.RowColumns + ` FROM ` + jobtable.EachLevel + `, LATERAL (SELECT * FROM {schema}.consumer_jobs
		WHERE queue = $1 AND priority = level AND due_at <= now() AND coalesce(owner, 0) = 0 ORDER BY due_at, id LIMIT $2) job
		ORDER BY ` + order + ` LIMIT $2`
}

var (
	_ transport.Drainer = (*Driver)(nil)
	_ transport.Peeker  = (*Driver)(nil)
)

// Peek implements transport.Peeker.
func (d *Driver) Peek(ctx context.Context, b core.Binding, limit int) ([]transport.StoredJob, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	order := "due_at, id"
	if b.Priority == core.PriorityLevels {
		order = "priority DESC, due_at, id"
	}
	var rows []jobtable.Row
	err = broker.Run(ctx, dbOf(d).Shared, jobtable.ReadRows(&rows, peekStatement(order), b.Queue, max(limit, 0)))
	if err != nil {
		return nil, dbOf(d).WrapSetup("read the jobs of "+b.Queue, err)
	}
	jobs := make([]transport.StoredJob, len(rows))
	for i := range rows {
		jobs[i] = rows[i].Stored(&b)
	}
	return jobs, nil
}

// Drain implements transport.Drainer. Each batch is locked in a transaction that deletes it after store
// has returned, so workers may keep running. It also takes the jobs of crashed workers.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	_, err := d.resolve(b)
	if err != nil {
		return err
	}
	job := drain{db: dbOf(d), binding: b, store: store, left: cmp.Or(limit, math.MaxInt)}
	for _, sql := range []string{takeReady, takeWaiting} {
		for moved := true; moved && err == nil && job.left > 0; { // rows may have appeared behind the previous pass
			moved, err = job.pass(ctx, sql)
		}
	}
	if err == nil && b.IsKeyed() {
		err = keytable.DeleteEmptyKeys(ctx, dbOf(d), b.Queue)
	}
	return err
}

// drain is one call of Drain.
type drain struct {
	db      *broker.Database
	binding core.Binding
	store   func([]transport.StoredJob) error
	left    int
}

// pass goes through the queue once, and reports whether it has moved a job.
func (d *drain) pass(ctx context.Context, sql string) (moved bool, err error) {
	err = d.recover(ctx)
	if err != nil {
		return false, err
	}
	after := jobtable.FromFront()
	for d.left > 0 && ctx.Err() == nil {
		rows, err := d.batch(ctx, sql, after)
		if err != nil || len(rows) == 0 {
			return moved, err
		}
		for _, r := range rows {
			after[jobtable.Rank(r.Level)] = r.Position
		}
		d.left -= len(rows)
		moved = true
	}
	return moved, ctx.Err()
}

// recover requeues the jobs of crashed workers, as far as no backlog hides them.
func (d *drain) recover(ctx context.Context) error {
	queues := []string{d.binding.Queue}
	statements := []pgsql.Statement{pgsql.Exec(lease.DeleteExpiredLeases, lease.Forever.Microseconds(), nil), lease.RequeueOrphans.Exec(queues)}
	if d.binding.IsKeyed() {
		statements = append(statements, pgsql.Exec(keytable.RecoverClaims, queues))
	}
	err := broker.Run(ctx, d.db.Shared, statements...)
	return d.db.WrapSetup("recover the jobs of "+d.binding.Queue, err)
}

func (d *drain) batch(ctx context.Context, sql string, after jobtable.Starts) (rows []jobtable.Row, err error) {
	// The commit must follow a successful store even if ctx has ended.
	lasting, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	reading, stopReading := context.WithCancel(lasting)
	defer stopReading()
	defer context.AfterFunc(ctx, stopReading)()
	// A store that publishes through the same driver needs a connection of the other kinds.
	tx := pgsql.Begin(d.db.Leases)
	defer tx.Close()
	tx.AllowSilence(drainTimeout)
	var now time.Time
	ctidsByPosition := map[jobtable.Position]string{}
	read := func(result pgsql.Row) error {
		var r jobtable.Row
		var ctid string
		err := result.Scan(append(r.Columns(), &ctid)...)
		rows = append(rows, r)
		ctidsByPosition[r.Position] = ctid
		return err
	}
	dues, ids := after.Columns()
	err = tx.Send(reading,
		pgsql.Exec("SELECT now()").Into(&now),
		broker.Query(read, sql, d.binding.Queue, dues, ids, min(d.left, broker.MaxBatch), broker.MaxBatchBytes))
	if err != nil || len(rows) == 0 {
		return nil, d.db.WrapSetup("read the jobs of "+d.binding.Queue, err)
	}
	slices.SortFunc(rows, jobtable.RunOrder(core.PriorityLevels))
	jobs := make([]transport.StoredJob, len(rows))
	localNow := time.Now()
	for i := range rows {
		jobs[i] = rows[i].Movable(&d.binding, now, localNow)
	}
	refusal := d.store(jobs)
	var ctids []string
	for _, r := range brokerops.StoredOf(rows, refusal) {
		ctids = append(ctids, ctidsByPosition[r.Position])
	}
	if len(ctids) == 0 {
		return nil, refusal
	}
	remove := deleteTaken
	if d.binding.IsKeyed() {
		remove = deleteTakenFromKeys
	}
	err = tx.Commit(lasting, pgsql.Exec(remove, ctids))
	return rows, errors.Join(refusal, d.db.WrapSetup("remove moved jobs from "+d.binding.Queue, err))
}
