package postgres

import (
	"context"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// requeueOrphans requeues the jobs of the queues $1 that no worker holds although they have an owner.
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
const requeueOrphans = `WITH orphan AS MATERIALIZED (
		SELECT name, job.id, job.owner, job.claim, lease.id IS NULL AS crashed
		FROM unnest($1::text[]) AS name CROSS JOIN ` + eachLevel + `
		LEFT JOIN LATERAL (SELECT due_at, id FROM {schema}.consumer_jobs
			WHERE queue = name AND priority = level AND due_at <= now() AND owner IS NULL
			ORDER BY due_at, id OFFSET 99 LIMIT 1) horizon ON true
		CROSS JOIN LATERAL (SELECT id, owner, claim FROM {schema}.consumer_jobs
			WHERE queue = name AND priority = level AND owner <> 0
				AND (due_at, id) <= (coalesce(horizon.due_at, now()), coalesce(horizon.id, 9223372036854775807))
			ORDER BY due_at, id OFFSET 0) job
		LEFT JOIN LATERAL (SELECT * FROM {schema}.consumer_leases WHERE id = job.owner OFFSET 0) lease ON true
		WHERE lease.id IS NULL OR lease.closed OR job.claim = ANY (lease.lost_claims)),
	locked AS MATERIALIZED (
		SELECT job.ctid, orphan.* FROM orphan, LATERAL (SELECT ctid FROM {schema}.consumer_jobs
			WHERE id = orphan.id AND owner = orphan.owner AND claim IS NOT DISTINCT FROM orphan.claim FOR UPDATE SKIP LOCKED) job),
	requeued AS (
		UPDATE {schema}.consumer_jobs SET owner = NULL, claim = NULL, crashes = crashes + (id IN (SELECT id FROM locked WHERE crashed))::int
		WHERE ctid = ANY (ARRAY(SELECT ctid FROM locked)))
	SELECT name, owner, crashed, count(*) FROM locked GROUP BY name, owner, crashed`

// orphans are the requeued jobs of one lease.
type orphans struct {
	queue   string
	owner   int64
	crashed bool
	count   int
}

// requeueAllOrphans calls requeued after its commit. keyed names those of the queues that are keyed.
func requeueAllOrphans(ctx context.Context, db pgsql.DB, queues, keyed []string, requeued func(orphans)) error {
	var found []orphans
	read := func(row pgsql.Row) error {
		var o orphans
		err := row.Scan(&o.queue, &o.owner, &o.crashed, &o.count)
		found = append(found, o)
		return err
	}
	var statements []pgsql.Statement
	if len(keyed) > 0 {
		statements = append(statements, query(read, recoverClaims, keyed))
	}
	err := run(ctx, db, append(statements, query(read, requeueOrphans, queues))...)
	if err != nil {
		return err
	}
	for _, o := range found {
		requeued(o)
	}
	return nil
}

// recoverer requeues the orphans in the queues of a driver's sources. It is apart from the keeper, because
// its scans can be slow.
type recoverer struct {
	driver  *Driver
	hurried chan struct{} // capacity 1
}

func newRecoverer(d *Driver) *recoverer {
	return &recoverer{driver: d, hurried: make(chan struct{}, 1)}
}

// hurry asks for a round soon.
func (r *recoverer) hurry() { notify.Wake(r.hurried) }

func (r *recoverer) run(ctx context.Context) {
	failing := false
	for next := forever; pause(ctx, next, r.hurried); {
		sources := r.driver.sources.all()
		next = renewalInterval(sources)
		if len(sources) == 0 {
			continue
		}
		err := r.recover(ctx, sources)
		if err != nil && !failing && ctx.Err() == nil {
			sources[0].warn("look for orphaned jobs", "error", r.driver.wrap("recover jobs", err))
		}
		failing = err != nil
	}
}

func (r *recoverer) recover(ctx context.Context, sources []*source) error {
	// A source gives up its lost leases in Receive, which is not called while it has no free slot.
	for _, s := range sources {
		err := s.giveUpLostLeases(ctx)
		if err != nil {
			return err
		}
	}
	keyed := slices.DeleteFunc(slices.Clone(sources), func(s *source) bool { return s.keys == nil })
	return requeueAllOrphans(ctx, r.driver.work, queuesOf(sources), queuesOf(keyed), func(o orphans) {
		first := sources[slices.IndexFunc(sources, func(s *source) bool { return s.binding.Queue == o.queue })]
		first.cursor.rewind()
		r.driver.watcher.announce(o.queue)
		if !o.crashed {
			return
		}
		first.warn("jobs of a consumer that is gone were recovered", "lease", o.owner, "jobs", o.count)
		first.health.whileOpen(func(n core.Notices) {
			n.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", Reason: strconv.FormatInt(o.owner, 10), N: o.count})
		})
	})
}
