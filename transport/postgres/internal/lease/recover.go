package lease

import (
	"context"
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

// Forever outlasts every lease. It is also the interval of a task that has no source to serve.
const Forever = time.Duration(math.MaxInt64)

// A lease is deleted only if its owner has had its whole duration to renew; see package leasetime. At the
// time $2, the server had been reachable from here for $1 microseconds. NULL stands for now.
const DeleteExpiredLeases = `DELETE FROM {schema}.consumer_leases WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM {schema}.consumer_leases
		WHERE greatest(expires_at, pg_postmaster_start_time() + duration) < coalesce($2::timestamptz, now())
			AND duration < $1::bigint * interval '1 microsecond'
		FOR UPDATE SKIP LOCKED))`

// RequeueOrphans requeues the jobs of the queues $1 that no worker holds although they have an owner.
//
// No index has the owner. But jobs are claimed in order, so it is enough to read each level up to its
// hundredth waiting job. An orphan behind that is found once the jobs before it have run. The statement
// has no limit, because the jobs of a first batch would hide the rest.
//
// The statement reads and then locks, so it races with workers:
//
//  1. Its snapshot shows a row whose lease is gone or closed, or lists the row's claim as lost.
//  2. Another host requeues the row, and a live worker claims it.
//  3. The statement locks the row.
//
// Step 1 cannot mistake a live worker's row for an orphan, because a lease is committed before its
// claims and never returns once it has ended. Step 3 requires the owner and the claim of step 1, so it
// skips a row that was claimed again.
var RequeueOrphans = pgsql.NewCarrier(`WITH orphan AS MATERIALIZED (
		SELECT name, job.id, job.owner, job.claim, lease.id IS NULL AS crashed
		FROM unnest($1::text[]) AS name CROSS JOIN `+jobtable.EachLevel+`
		LEFT JOIN LATERAL (SELECT due_at, id FROM {schema}.consumer_jobs
			WHERE queue = name AND priority = level AND due_at <= now() AND owner IS NULL
			ORDER BY due_at, id OFFSET 99 LIMIT 1) horizon ON true
		CROSS JOIN LATERAL (SELECT id, owner, claim FROM {schema}.consumer_jobs
			WHERE queue = name AND priority = level AND owner <> 0
				AND (due_at, id) <= (coalesce(horizon.due_at, now()), coalesce(horizon.id, 9223372036854775807))
			ORDER BY due_at, id OFFSET 0) job
		LEFT JOIN LATERAL (SELECT * FROM {schema}.consumer_leases WHERE id = job.owner OFFSET 0) lease ON true
		WHERE {settings} AND (lease.id IS NULL OR lease.closed OR job.claim = ANY (lease.lost_claims))),
	locked AS MATERIALIZED (
		SELECT job.ctid, orphan.* FROM orphan, LATERAL (SELECT ctid FROM {schema}.consumer_jobs
			WHERE id = orphan.id AND owner = orphan.owner AND claim IS NOT DISTINCT FROM orphan.claim FOR UPDATE SKIP LOCKED) job),
	requeued AS (
		UPDATE {schema}.consumer_jobs SET owner = NULL, claim = NULL, crashes = crashes + (id IN (SELECT id FROM locked WHERE crashed))::int
		WHERE ctid = ANY (ARRAY(SELECT ctid FROM locked)))
	SELECT name, owner, crashed, count(*) FROM locked GROUP BY name, owner, crashed`, 1)

// Orphans are the requeued jobs of one lease.
type Orphans struct {
	Queue   string
	Owner   int64
	Crashed bool
	Count   int
}

// RequeueAllOrphans calls requeued after its commit. keyed names those of the queues that are keyed.
func RequeueAllOrphans(ctx context.Context, db pgsql.DB, queues, keyed []string, requeued func(Orphans)) error {
	var found []Orphans
	fields := func(o *Orphans) []any { return []any{&o.Queue, &o.Owner, &o.Crashed, &o.Count} }
	var statements []pgsql.Statement
	if len(keyed) > 0 {
		statements = append(statements, pgsql.Exec(keytable.RecoverClaims, keyed).Collect(&found, fields))
	}
	err := broker.Run(ctx, db, append(statements, RequeueOrphans.Exec(queues).Collect(&found, fields))...)
	if err != nil {
		return err
	}
	for _, o := range found {
		requeued(o)
	}
	return nil
}
