package postgres

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
	"github.com/goconsumer/consumer/transport/postgres/internal/review"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

// pagesRead returns how many pages of consumer_jobs and its indexes a statement reads. It rolls back. The
// driver has one connection, so it uses the plan that it has cached.
func (f *fixture) pagesRead(d *Driver, statement pgsql.Statement) int64 {
	f.t.Helper()
	const fetched = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid))::bigint
		FROM (SELECT $1::text::regclass::oid UNION SELECT indexrelid FROM pg_index WHERE indrelid = $1::text::regclass) relations (oid)`
	table := pgsql.Qualify(d.options.Schema, "consumer_jobs")
	var before, after int64
	tx := pgsql.Begin(dbOf(d).Work)
	defer tx.Close()
	testenv.Must(f.t, tx.Send(f.t.Context(), pgsql.Exec(fetched, table).Into(&before), statement, pgsql.Exec(fetched, table).Into(&after)))
	return after - before
}

// measured returns a worker whose driver does nothing by itself.
func (f *fixture) measured() *worker {
	f.exec(`ALTER TABLE {schema}.consumer_jobs SET (autovacuum_enabled = false)`)
	d := f.open(Options{Lease: time.Hour, Pool: 1})
	withoutBackground(f.t, d)
	for range 5 { // A statement is prepared at once if the others of its batch are.
		f.pagesRead(d, pgsql.Exec("SELECT 1"))
	}
	return f.worker(d)
}

func (w *worker) claimStatement(sql string, after jobtable.Starts) pgsql.Statement {
	dues, ids := after.Columns()
	return pgsql.Exec(sql, w.Binding.Queue, dues, ids, 4, broker.MaxBatchBytes, w.CurrentLease().ID, 1)
}

func TestPlansForAnEmptyTableStayFastBesideManyJobs(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		const many = 20_000 // of each kind, in 2 × 400 pages of the table and 2 × 140 of an index
		w := f.measured()
		queues, ids, claims := []string{f.binding.Queue, "empty"}, []int64{many + 1, many + 2}, []int64{1, 1}
		dues, starts := jobtable.FromFront().Columns()
		statements := map[string]pgsql.Statement{
			"claim by time":     w.claimStatement(consume.ClaimByTime.SQL, jobtable.FromFront()),
			"claim by priority": w.claimStatement(consume.ClaimByPriority.SQL, jobtable.FromFront()),
			"delete":            consume.DeleteDone.Exec(ids, claims),
			"retry":             pgsql.Exec(consume.RetryRow, ids[0], 1, []byte("next"), 0, 0),
			"release":           pgsql.Exec(consume.ReleaseRow, ids[0], 1, []byte(nil), false),
			"dead letter":       pgsql.Exec(consume.MoveToDeadLetters, ids[0], 1, "", "", "", "", []byte{}),
			"isolate":           pgsql.Exec(consume.ReplaceBody, ids[0], 1, []byte("next")),
			"close":             pgsql.Exec(lease.ReleaseRows, ids, claims),
			"delete lease":      pgsql.Exec(lease.DeleteEmptyLease, ids, claims, w.CurrentLease().ID),
			"lock":              pgsql.Exec(consume.LockFreeRows, ids, claims),
			"explain":           pgsql.Exec(consume.SelectFates, ids, claims),
			"confirm":           pgsql.Exec(consume.SelectClaims, ids),
			"recover":           lease.RequeueOrphans.Exec(queues),
			"poll":              pgsql.Exec(consume.PollFromFront, []string{}, []string{}, queues, queues, 1000),
			"count due":         pgsql.Exec(countDueJobs, f.binding.Queue, 100),
			"count delayed":     pgsql.Exec(countDelayedJobs, f.binding.Queue, 100),
			"peek":              pgsql.Exec(peekStatement("due_at, id"), f.binding.Queue, 4),
			"drain":             pgsql.Exec(takeReady, f.binding.Queue, dues, starts, 4, broker.MaxBatchBytes),
			"unserved queues":   pgsql.Exec(selectUnservedQueues, []string{"other"}, brokerops.MaxUnservedQueues),
		}
		f.exec(`ANALYZE {schema}.consumer_jobs`)
		for _, statement := range statements {
			f.pagesRead(w.driver, statement)
		}
		f.insertMany("clock_timestamp() + interval '1 day'", many)
		f.insertMany("clock_timestamp()", many)
		f.exec(`UPDATE {schema}.consumer_jobs SET owner = 77, claim = 1 WHERE id = ANY ($1)`, ids)
		for _, statistics := range []string{"stale", "fresh"} {
			for name, statement := range statements {
				pages := f.pagesRead(w.driver, statement)
				if pages == 0 || pages > 100 {
					t.Errorf("%s reads %d pages with %s statistics, want 1 to 100", name, pages, statistics)
				}
			}
			f.exec(`ANALYZE {schema}.consumer_jobs`)
		}
	})
}

func TestAClaimSkipsTheJobsThatASnapshotKeeps(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		const finished = 10_000
		f.binding.Priority = core.PriorityLevels
		w := f.measured()
		f.insertMany("clock_timestamp() - interval '1 hour'", 2*finished+100)
		f.exec(`UPDATE {schema}.consumer_jobs SET priority = 2 WHERE id <= $1`, finished)
		f.begin().exec(`SELECT pg_current_xact_id()`)
		f.exec(`DELETE FROM {schema}.consumer_jobs WHERE id <= $1`, 2*finished) // by other workers
		w.receive(4)
		fromCursor := f.pagesRead(w.driver, w.claimStatement(consume.ClaimByPriority.SQL, w.Cursor.After))
		rescan := f.pagesRead(w.driver, w.claimStatement(consume.ClaimByPriority.SQL, jobtable.FromFront()))
		if fromCursor > 60 || rescan < 300 {
			t.Errorf("a claim reads %d pages from the cursor and %d from the front, want at most 60 and at least 300", fromCursor, rescan)
		}
	})
}

func TestRescansArePacedByTheirCost(t *testing.T) {
	t.Parallel()
	c := consume.Cursor{}
	rescan := func(took time.Duration) bool {
		_, isRescan := c.Begin()
		if isRescan {
			c.RecordRescan(took)
		}
		return isRescan
	}
	first, second := rescan(time.Minute), rescan(time.Minute)
	if !first || !second {
		t.Error("one slow rescan has delayed the next")
	}
	if c.Budget.Pause() != scan.MaxPause || c.NextRescan.IsZero() {
		t.Errorf("after two slow rescans the pause is %s, want %s", c.Budget.Pause(), scan.MaxPause)
	}
	c.NextRescan = time.Now().Add(time.Hour)
	if rescan(0) {
		t.Error("a rescan came before its time")
	}
	c.Rewind()
	_, isRescan := c.Begin()
	c.Rewind() // during the rescan, which may have missed the reason
	c.RecordRescan(time.Minute)
	if !isRescan || !rescan(0) {
		t.Error("a rewind was ignored")
	}
}

func TestLargeCountsAreEstimated(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.insertMany("now()", 303)
		f.insertMany("now() + interval '1 day'", 200)
		f.exec(`INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
			SELECT n, n, $1, '', '', '', '', '' FROM generate_series(1, 100) n`, f.binding.Queue)
		f.worker(d).receive(3)
		stats, err := d.count(t.Context(), f.binding.Queue, 10)
		testenv.Must(t, err)
		const want = "300 ready, 200 delayed, 3 in flight, 100 dead" // the sample covers so small a table
		if describe(stats) != want {
			t.Errorf("got %s, want %s", describe(stats), want)
		}
		f.insertMany("now()", 20_000)
		var estimate int64
		testenv.Must(t, broker.Run(t.Context(), f.db, pgsql.Exec(estimateStatement("consumer_jobs", "due_at <= now()"),
			f.binding.Queue, pgsql.Qualify(f.db.Schema(), "consumer_jobs"), 200).Into(&estimate)))
		if estimate < 15_000 || estimate > 25_000 {
			t.Errorf("200 pages give the estimate %d for 20,303 jobs", estimate)
		}
	})
}

func TestASearchForHeldJobsReadsFewPagesBesideUnreviewedOnes(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		// The server may plan a statement again at any time, which reads up to half of these. A scan would read hundreds.
		const most = 24
		w := f.measured()
		check := func(statistics string) {
			for name, statement := range map[string]pgsql.Statement{
				"search":        pgsql.Exec("SELECT "+review.Columns, []string{f.binding.Queue}, []string{}),
				"another queue": pgsql.Exec("SELECT "+review.Columns, []string{}, []string{"empty"}),
				"read":          pgsql.Exec(review.ReadUnreviewed, f.binding.Queue, true, review.MaxReviewed, broker.MaxBatchBytes),
				"read by id":    pgsql.Exec(review.ReadNamed, f.binding.Queue, true, review.MaxReviewed, broker.MaxBatchBytes, []byte("id")),
			} {
				pages := f.pagesRead(w.driver, statement)
				if pages > most {
					t.Errorf("%s reads %d pages with %s statistics, want at most %d", name, pages, statistics, most)
				}
			}
		}
		f.exec(`ANALYZE {schema}.consumer_jobs`)
		check("empty")
		// Without tracking, nothing reviews these.
		f.exec(`INSERT INTO {schema}.consumer_jobs (queue, body) SELECT $1, '{}' FROM generate_series(1, 20000)`, f.binding.Queue)
		check("stale")
		f.exec(`ANALYZE {schema}.consumer_jobs`)
		check("fresh")
	})
}
