package postgres

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// minLockSeconds is longer than a worker locks the jobs that it claims.
const minLockSeconds = 5

// selectLocker returns the session that has locked most of the first ready jobs. Workers skip such jobs, so they
// collect at the front. Without the role pg_monitor, the start of another user's transaction is null.
const selectLocker = `SELECT a.pid, count(*)
	FROM ` + jobtable.EachLevel + `, LATERAL (
		SELECT xmax AS locker, owner FROM {schema}.consumer_jobs
		WHERE queue = $1 AND priority = level AND due_at <= now() ORDER BY due_at, id LIMIT 1000) job
	JOIN pg_stat_activity a ON a.backend_xid = job.locker
	WHERE coalesce(job.owner, 0) = 0 AND coalesce(a.xact_start, '-infinity') < now() - $2::int * interval '1 second'
	GROUP BY a.pid ORDER BY 2 DESC LIMIT 1`

// describeLocks implements core.QueueStats.Blocked. The counts stand without it, so it reports no error.
func (d *Driver) describeLocks(ctx context.Context, queue string) string {
	var pid, jobs int64
	err := broker.Read(ctx, dbOf(d).Work, pgsql.Exec(selectLocker, queue, minLockSeconds).Into(&pid, &jobs))
	if err != nil {
		return ""
	}
	if jobs == 0 {
		var lock string
		_ = pgsql.RunAlone(ctx, dbOf(d).Work, pgsql.Exec(pgsql.SelectTableLock(dbOf(d).Schema)).Into(&lock)) // It stays empty after an error.
		return lock
	}
	return fmt.Sprintf("an open transaction of PostgreSQL's process %d has locked %d of the oldest jobs", pid, jobs)
}
