package review

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// MaxReviewed keeps the store calls for one batch short.
const MaxReviewed = 250

// reviewLease is how long a host that has failed during a review delays the next review.
const reviewLease = 3 * time.Second

// selectedRows selects by the columns name and is_held of a table named selection. Only the index consumer_jobs_review
// has reviewOrder. After a plain equality the planner would drop the queue from that order, and might then search the
// whole primary key, because it expects an early match if most rows are unreviewed.
const (
	selectedRows = `FROM {schema}.consumer_jobs WHERE queue = ANY (ARRAY[selection.name]) AND held = selection.is_held AND NOT reviewed`
	reviewOrder  = `ORDER BY queue, held, id`
)

// unreviewedRows leaves the jobs that are about to run to their workers, because a claim skips the rows that a review has locked.
const unreviewedRows = selectedRows + `
	AND (held OR owner IS NULL AND due_at NOT BETWEEN now() - interval '1s' AND now() + interval '1s'
		AND due_at NOT BETWEEN now() - ` + jobtable.Shift + ` - interval '1s' AND now() - ` + jobtable.Shift + `) ` + reviewOrder

const (
	// $5 is a text that the body of the wanted job has, unless its id is derived.
	namedRows = selectedRows + `
		AND coalesce(owner, 0) = 0 AND (position($5::bytea IN body) > 0 OR position('"jobId"'::bytea IN body) = 0) ` + reviewOrder

	// The cast keeps the planner from the index of all unreviewed rows.
	isUnreviewed = `id = ANY ($1) AND reviewed::int = 0 AND coalesce(owner, 0) = 0`

	passRows = `UPDATE {schema}.consumer_jobs SET reviewed = true, held = false, owner = NULL
		WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_jobs WHERE ` + isUnreviewed + ` FOR UPDATE SKIP LOCKED))`

	dropRows = `DELETE FROM {schema}.consumer_jobs WHERE ` + isUnreviewed

	replaceRow = `UPDATE {schema}.consumer_jobs SET reviewed = true, held = false, owner = NULL, direct = false, body = $2,
			due_at = CASE WHEN held AND $3::bigint > 0 THEN clock_timestamp() + $3 * interval '1 microsecond' ELSE due_at END
		WHERE ` + isUnreviewed
)

// These statements read the rows of a batch.
var (
	ReadUnreviewed = reviewStatement(unreviewedRows)
	ReadNamed      = reviewStatement(namedRows)
)

func reviewStatement(rows string) string {
	return `SELECT ` + jobtable.RowColumns + ` FROM (
			SELECT job.*, sum(octet_length(body)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(body) AS bytes_before
			FROM (SELECT $1::text AS name, $2::boolean AS is_held) selection, LATERAL (SELECT * ` + rows + ` LIMIT $3) job) sized
		WHERE bytes_before < $4`
}

// Run passes the unreviewed jobs of a selection to review.
func Run(ctx context.Context, db *broker.Database, announce func(queue string), s brokerops.Selection, review func(brokerops.Review) error) error {
	b := &reviewBatch{db: db, announce: announce, queue: s.Binding.Queue}
	read := jobtable.ReadRows(&b.rows, ReadUnreviewed, b.queue, s.Held, MaxReviewed, broker.MaxBatchBytes)
	if s.JobID != "" || s.Now {
		read = jobtable.ReadRows(&b.rows, ReadNamed, b.queue, s.Held, MaxReviewed, broker.MaxBatchBytes, []byte(rawjson.LongestWord(cmp.Or(s.JobID, s.Text))))
	} else {
		// The lease only saves work, so it needs no renewal.
		exclusive := lease.NewTask(db, "review "+b.queue, b.queue, "review")
		taken, err := exclusive.Take(ctx, reviewLease)
		if err != nil || !taken {
			return db.Wrap("read the inserted jobs of "+b.queue, err)
		}
		defer exclusive.Release(ctx)
	}
	var now time.Time
	err := broker.Run(ctx, db.Work, pgsql.Exec("SELECT clock_timestamp()").Into(&now), read)
	if err != nil || len(b.rows) == 0 {
		return db.Wrap("read the inserted jobs of "+b.queue, err)
	}
	localNow := time.Now()
	for i := range b.rows {
		b.jobs = append(b.jobs, b.rows[i].Movable(&s.Binding, now, localNow))
	}
	return review(b)
}

type reviewBatch struct {
	db *broker.Database
	// announce wakes the sources of the same driver.
	announce func(queue string)
	queue    string
	rows     []jobtable.Row
	jobs     []transport.StoredJob // one for each row
}

func (b *reviewBatch) Jobs() []transport.StoredJob { return b.jobs }

func (b *reviewBatch) Pass(ctx context.Context, positions []int) error {
	return b.change(ctx, positions, pgsql.Exec(passRows, b.ids(positions...)))
}

func (b *reviewBatch) Drop(ctx context.Context, positions []int) error {
	return b.change(ctx, positions, pgsql.Exec(dropRows, b.ids(positions...)))
}

func (b *reviewBatch) Replace(ctx context.Context, positions []int, msgs []core.Message) []error {
	statements, changed := make([]pgsql.Statement, len(msgs)), make([]int64, len(msgs))
	for i, m := range msgs {
		statements[i] = broker.Counted(&changed[i], replaceRow, b.ids(positions[i]), m.Body, broker.Microseconds(m.Delay))
	}
	err := b.change(ctx, positions, statements...)
	if err != nil {
		return slices.Repeat([]error{err}, len(msgs))
	}
	if !slices.Contains(changed, 0) {
		return nil
	}
	errs := make([]error, len(msgs))
	for i, n := range changed {
		if n == 0 {
			errs[i] = core.ErrStale
		}
	}
	return errs
}

func (b *reviewBatch) ids(positions ...int) []int64 {
	ids := make([]int64, len(positions))
	for i, position := range positions {
		ids[i] = b.rows[position].ID
	}
	return ids
}

func (b *reviewBatch) change(ctx context.Context, positions []int, statements ...pgsql.Statement) error {
	if len(positions) == 0 {
		return nil
	}
	err := broker.Run(ctx, b.db.Work, append(statements, b.db.Notification(b.queue))...)
	if err == nil {
		b.announce(b.queue)
	}
	return b.db.Wrap("review the inserted jobs of "+b.queue, err)
}
