package postgres

import (
	"context"
	"fmt"
	"math"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

const (
	// exactCounts is the number of rows at which counting gives way to an estimate.
	exactCounts = 100_000
	// samplePages is the number of pages that an estimate reads.
	samplePages = 2000

	// limitCountWait ends a count before its caller gives up, so that a lock is not taken for an outage.
	limitCountWait = `SELECT set_config('lock_timeout', '2s', true)`
)

// The running jobs of a level are among its first rows, so the limit $2 leaves their count exact.
const (
	countDueJobs = `SELECT sum(waiting)::bigint, sum(running)::bigint, max(waiting + running) >= $2,
			extract(epoch FROM now() - min(oldest))::float8
		FROM ` + jobtable.EachLevel + `, LATERAL (
			SELECT count(*) FILTER (WHERE waits) AS waiting, count(*) FILTER (WHERE NOT waits) AS running,
				min(` + jobtable.RealDueAt + `) FILTER (WHERE waits AND isfinite(due_at)) AS oldest
			FROM (SELECT due_at, coalesce(owner, 0) = 0 AS waits FROM {schema}.consumer_jobs
				WHERE queue = $1 AND priority = level AND due_at <= now() ORDER BY due_at, id LIMIT $2) jobs) counts`

	countDelayedJobs = `SELECT count(*) FROM (SELECT FROM ` + jobtable.EachLevel + `, LATERAL (
		SELECT FROM {schema}.consumer_jobs WHERE queue = $1 AND priority = level AND due_at > now() OFFSET 0) job LIMIT $2) jobs`

	countJobs = `SELECT due.*, (` + countDelayedJobs + `), (` + deadtable.SelectCount + `), (` + jobtable.SelectPaused + `)
		FROM (` + countDueJobs + `) due`
)

// estimateStatement estimates the rows of queue $1 that meet a condition, from $3 pages of the table, whose
// qualified name is $2. The planner's statistics would be out of date. A fixed seed keeps the result steady.
func estimateStatement(table, condition string) string {
	percent := broker.SamplePercent("$2", "$3")
	return `SELECT (count(*) * 100 / ` + percent + `)::bigint
		FROM {schema}.` + table + ` TABLESAMPLE SYSTEM (` + percent + `) REPEATABLE (0) WHERE queue = $1 AND ` + condition
}

var _ core.Inspector = (*Driver)(nil)

// Inspect counts the jobs of a queue. Counts above 100,000 are estimates.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	_, err := d.resolve(b)
	if err != nil {
		return core.QueueStats{}, err
	}
	stats, err := d.count(ctx, b.Queue, exactCounts)
	if err == nil && b.IsKeyed() {
		err = d.addKeyStats(ctx, b.Queue, &stats)
	}
	if err == nil && stats.OldestSeconds != nil && *stats.OldestSeconds >= minLockSeconds {
		stats.Blocked = d.describeLocks(ctx, b.Queue)
	}
	if pgsql.Code(err) == broker.CodeLockTimeout {
		text := fmt.Sprintf("postgres at %s answers, but another session has locked the tables of jobs; consumer doctor names it", dbOf(d).Address)
		return stats, &broker.ServerError{Text: text, Cause: err, Temporary: true}
	}
	return stats, dbOf(d).WrapSetup("count the jobs of "+b.Queue, err)
}

func (d *Driver) count(ctx context.Context, queue string, exact int64) (core.QueueStats, error) {
	var ready, inFlight, delayed, dead int64
	var oldest *float64
	var paused, manyReady bool
	err := d.readCounts(ctx,
		pgsql.Exec(countJobs, queue, exact+1).Into(&ready, &inFlight, &manyReady, &oldest, &delayed, &dead, &paused))
	if err != nil {
		return core.QueueStats{}, err
	}
	var counted int64
	if manyReady || delayed > exact {
		counted = ready + delayed
	}
	var estimates []pgsql.Statement
	estimate := func(count *int64, table, condition string) {
		estimates = append(estimates, broker.Query(func(row pgsql.Row) error {
			var n int64
			err := row.Scan(&n)
			*count = max(*count, n)
			return err
		}, estimateStatement(table, condition), queue, pgsql.Qualify(d.options.Schema, table), samplePages))
	}
	if manyReady {
		estimate(&ready, "consumer_jobs", "due_at <= now() AND coalesce(owner, 0) = 0")
	}
	if delayed > exact {
		estimate(&delayed, "consumer_jobs", "due_at > now()")
	}
	if dead > exact {
		estimate(&dead, "consumer_dead_jobs", "true")
	}
	if len(estimates) > 0 {
		err = broker.Read(ctx, dbOf(d).Work, estimates...)
	}
	if err != nil {
		return core.QueueStats{}, err
	}
	if oldest != nil { // callers make a time.Duration of it
		*oldest = math.Min(*oldest, jobtable.MaxWait.Seconds())
	}
	return core.QueueStats{Ready: &ready, Delayed: &delayed, InFlight: &inFlight, Dead: &dead, OldestSeconds: oldest, Paused: &paused, Counted: counted}, nil
}

// readCounts fails with CodeLockTimeout if another session keeps a table locked.
func (d *Driver) readCounts(ctx context.Context, queries ...pgsql.Statement) error {
	if isDone, err := pgsql.ReadGathered(ctx, dbOf(d).Work, queries); isDone {
		return err
	}
	return broker.RunUnlessLocked(ctx, dbOf(d).Work, limitCountWait, queries...)
}
