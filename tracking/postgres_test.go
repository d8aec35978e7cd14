package tracking

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// database is a migrated schema. It stands in for the PostgreSQL driver.
type database struct {
	*pgxdb.DB
	server *testsql.Server
	url    string
}

func (d database) StoreDB() pgsql.DB { return d.DB }

func newDatabase(t testing.TB, server *testsql.Server) database {
	url := server.TransportURL(t)
	return database{DB: testsql.OpenTables(t, url), server: server, url: url}
}

// connect returns another pool, as a second host has.
func (d database) connect(t testing.TB) database {
	d.DB = testsql.OpenTables(t, d.url)
	return d
}

func (d database) exec(t testing.TB, sql string) {
	t.Helper()
	_, err := d.Pool().Exec(context.Background(), d.Qualify(sql))
	must(t, err)
}

// column returns the results of a query for one text.
func (d database) column(t testing.TB, sql string) (values []string) {
	t.Helper()
	must(t, pgsql.Run(t.Context(), d.DB, pgsql.Column(&values, sql)))
	return values
}

func (d database) count(t testing.TB, table string) int {
	t.Helper()
	n, err := strconv.Atoi(d.column(t, "SELECT count(*)::text FROM {schema}.consumer_tracking_"+table)[0])
	must(t, err)
	return n
}

// emptied is much faster than a new schema.
func (d database) emptied(t testing.TB) database {
	for _, table := range pgsql.Tracking.Tables() {
		d.exec(t, "DELETE FROM {schema}."+table)
	}
	return d
}

// withoutLoops returns a tracker that calls its store only when the test says so.
func withoutLoops(t *testing.T, store Store, options Options) *fixture {
	f := newFixture(t, store, options)
	f.stop()
	f.loops.Wait()
	f.running = t.Context()
	return f
}

func TestPostgresStore(t *testing.T) {
	t.Parallel()
	for _, kind := range testsql.PostgresKinds {
		t.Run(string(kind), func(t *testing.T) {
			// Without fsync, a commit still survives a crash of the server, though not of the machine.
			db := newDatabase(t, testsql.Start(t, kind, "-c", "fsync=off", "-c", "autovacuum=off"))
			testStore(t, func(t *testing.T) Store { return NewPostgresStore(db.emptied(t)) })
			for name, test := range map[string]func(*testing.T, database){
				"AnswersAsTheMemoryStoreDoes":      testAnswersAsTheMemoryStoreDoes,
				"ReadersMissNothingOfManyWriters":  testReadersMissNothingOfManyWriters,
				"JobsCanBeReadWithSQL":             testJobsCanBeReadWithSQL,
				"AnyTextIsStored":                  testAnyTextIsStored,
				"DueJobsGoToOneSweeper":            testDueJobsGoToOneSweeper,
				"OldWritesAreDeleted":              testOldWritesAreDeleted,
				"CatchUpReadsPendingTerms":         testCatchUpReadsPendingTerms,
				"UnusedFieldIsDropped":             testUnusedFieldIsDropped,
				"DamagedEntryIsReported":           testDamagedEntryIsReported,
				"FullDiskLosesNothing":             testFullDiskLosesNothing,
				"CrashLosesNoConfirmedWrite":       testCrashLosesNoConfirmedWrite,
				"StalledWriterIsEnded":             testStalledWriterIsEnded,
				"CheckNamesAMissingMigration":      testCheckNamesAMissingMigration,
				"PlansSurviveStatisticsOfNoRecord": testPlansSurviveStatisticsOfNoRecord,
			} {
				t.Run(name, func(t *testing.T) { test(t, db.connect(t).emptied(t)) })
			}
		})
	}
}

func testReadersMissNothingOfManyWriters(t *testing.T, db database) {
	const hosts, rounds, shared = 4, 25, 6
	unrelated, err := db.Pool().Begin(t.Context())
	must(t, err)
	defer func() { must(t, unrelated.Rollback(t.Context())) }()
	_, err = unrelated.Exec(t.Context(), "SELECT pg_current_xact_id()")
	must(t, err)

	reader := newIndexed(t, NewPostgresStore(db))
	events := reader.subscribe(EventFilter{})
	var writers sync.WaitGroup
	defer writers.Wait()
	for host := range hosts {
		f := withoutLoops(t, NewPostgresStore(db.connect(t)), Options{})
		random := rand.New(rand.NewPCG(uint64(host), 0))
		writers.Go(func() {
			for round := range rounds {
				// All hosts also create and change the same ids, each in another order.
				jobs := []*core.Job{f.order(fmt.Sprint(host, "-", round), "1")}
				for _, n := range random.Perm(shared) {
					jobs = append(jobs, f.order(strconv.Itoa(n), "2"))
				}
				err := f.store.modifyGuessing(f.ctx, idsOfJobs(jobs), round%2 == 0, func(n *entry) {
					if n.empty() {
						job := jobs[slices.Index(idsOfJobs(jobs), n.id)]
						f.options.apply(n, &update{subject: f.subjectOf("p", job), at: time.Now()}, time.Now())
					}
					n.records[0].Attempt, n.records[0].changed = n.records[0].Attempt+1, true
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}

	const total = hosts*rounds + shared
	for seen := int64(0); seen < total && !t.Failed(); time.Sleep(time.Millisecond) {
		listed, err := reader.store.scan(reader.ctx, Query{Ascending: true, Limit: 10}, seen)
		must(t, err)
		for _, record := range listed {
			seen++
			equal(t, "the number after the cursor", record.Seq, seen)
		}
		if seen > total/4 {
			reader.finishBuild()
		}
	}
	writers.Wait()
	announced := map[string]bool{}
	for range total {
		announced[reader.expect(events, EventEnqueue).JobID] = true
	}
	equal(t, "jobs with an event", len(announced), total)
	equal(t, "jobs in the index", len(reader.matches(Query{Where: "payload.orderId=1"})), hosts*rounds)
	counts, err := reader.Counts(reader.ctx, "p", "")
	must(t, err)
	equal(t, "count", counts[StateInactive], total)
	for n := range shared {
		equal(t, "increments", reader.get(strconv.Itoa(n)).Attempt, hosts*rounds)
	}
}

func idsOfJobs(jobs []*core.Job) (ids []string) {
	for _, job := range jobs {
		ids = append(ids, job.ID)
	}
	return ids
}

func testJobsCanBeReadWithSQL(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	job := f.enqueue("orders", f.order("order-7", "4711"))
	failure := f.runUpdate("orders", job, core.OutcomeDead)
	failure.attempt.Error, failure.reason = "card declined", "permanent"
	f.send(failure)
	f.record("waiting", time.Hour)
	f.record("gone", 0)
	must(t, f.Remove(f.ctx, "gone"))
	rows := db.column(t, `SELECT concat_ws('|', id, seq, removed, process, type, state, attempt, max_attempts, error, reason,
		job::jsonb #>> '{payload,orderId}', created_at <= updated_at, started_at = finished_at, round(extract(epoch FROM run_at - updated_at) / 3600))
		FROM {schema}.consumer_tracking_jobs ORDER BY seq`)
	equal(t, "rows", rows, []string{
		"order-7|1|f|orders|t|dead|1|3|card declined|permanent|4711|t|t",
		"waiting|2|f|p|t|delayed|0|3|t|1",
		"gone|3|t||||0|0",
	})
}

func testAnyTextIsStored(t *testing.T, db database) {
	x := newIndexed(t, NewPostgresStore(db))
	x.finishBuild()
	random := rand.NewChaCha8([32]byte{})
	noise := make([]byte, 5000) // which the server cannot compress
	_, _ = random.Read(noise)
	long := fmt.Sprintf("%x", noise)
	for _, text := range []string{"a\x00b", "\xfe\xc3", "\uFFFD\"quoted\"", `'{,\}`, long + "a", long + "b", string(noise[:256]), "\x00" + long} {
		job := x.order(text, "1")
		job.Type = text
		x.enqueue(text, job)
		retry := x.runUpdate(text, job, core.OutcomeRequeued)
		retry.attempt.Error, retry.logs = text, []storage.LogLine{{Text: text}}
		x.send(retry)
		got := x.get(text)
		equal(t, "record", []string{got.ID, got.Process, got.Error, x.logTexts(text)[0]}, []string{text, text, text, text})
		equal(t, "list", x.matches(Query{Process: text, Type: got.Type}), []string{text})
		x.wantLookup("payload.orderId=1", true, text)
		x.sweepAfter(2 * time.Hour)
		x.wantState(text, StateInactive)

		must(t, x.Cancel(x.ctx, text))
		x.wantDropped([]*core.Job{job}, true)
		due, delayed, err := x.store.CountStale(x.ctx, text, time.Now())
		must(t, err)
		equal(t, "stale messages", due+delayed, 1)
		x.sweepAfter(100 * day)
		x.sweepAfter(200 * day)
		clear(x.scans)
		for _, table := range []string{"jobs", "logs", "terms", "stale"} {
			equal(t, "rows in "+table, db.count(t, table), 0)
		}
	}
}

func testDueJobsGoToOneSweeper(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	f.record("first", time.Hour)
	f.record("second", 2*time.Hour)
	f.record("later", 4*time.Hour)
	now := time.Now().Add(3 * time.Hour)
	for _, step := range []struct {
		after time.Duration
		want  []string
	}{{want: []string{"first"}}, {after: time.Second, want: []string{"second"}}, {after: time.Second}, {after: time.Minute, want: []string{"first"}}} {
		ids, err := f.store.Due(f.ctx, now.Add(step.after), 1)
		must(t, err)
		equal(t, "due ids", ids, step.want)
	}
}

// compactAfter writes until a compaction has run. Each write has some events.
func compactAfter(f *fixture, id string, events int) {
	const compactionInterval = 32
	for range compactionInterval {
		must(f.t, f.store.modify(f.ctx, []string{id}, func(n *entry) {
			n.records[0].events, n.records[0].changed = make([]storage.Event, events), true
		}))
	}
}

func testOldWritesAreDeleted(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	_, start, err := f.store.Events(f.ctx, "")
	must(t, err)
	f.send(f.runOf("j", 1, core.OutcomeSuccess))
	f.record("removed", 0)
	_, early, err := f.store.Events(f.ctx, "")
	must(t, err)
	compactAfter(f, "j", 0)
	equal(t, "writes and counts", []int{db.count(t, "writes"), db.count(t, "counts")}, []int{34, 2})

	must(t, f.Remove(f.ctx, "removed"))
	db.exec(t, "UPDATE {schema}.consumer_tracking_writes SET number = number + 62 * 32 WHERE number = 35")
	compactAfter(f, "j", 0)
	equal(t, "writes within the last 2,000, and counts", []int{db.count(t, "writes"), db.count(t, "counts")}, []int{33, 1})

	compactAfter(f, "j", 1000)
	equal(t, "writes with 20,000 events, and three since", db.count(t, "writes"), 23)
	for _, position := range []string{start, early} {
		events, _, err := f.store.Events(f.ctx, position)
		must(t, err)
		equal(t, "events after "+position, []any{events[0].Name, len(events)}, []any{storage.EventGap, 23_001})
	}
	counts, err := f.Counts(f.ctx, "", "")
	must(t, err)
	worked, err := f.WorkTime(f.ctx)
	must(t, err)
	equal(t, "totals", []any{counts[StateComplete], counts[StateInactive], worked}, []any{int64(1), int64(0), time.Second})
}

func testCatchUpReadsPendingTerms(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	x := f.withIndex()
	x.finishBuild()
	f.enqueue("p", f.order("wanted", "1"))
	f.enqueue("p", f.order("other", "2"))
	candidates := func() []string {
		found, err := x.store.Find(x.ctx, "payload.orderId", termOf("1e0"), storage.Range{Ascending: true, Limit: 10})
		must(t, err)
		return keysOf(found)
	}
	equal(t, "candidates before", candidates(), []string{"wanted", "other"})
	x.finishBuild()
	equal(t, "candidates after", candidates(), []string{"wanted"})
	equal(t, "terms, without those of the absent tenant", db.count(t, "terms"), 2)

	outdated, err := x.store.Coverage(x.ctx, "payload.orderId")
	must(t, err)
	must(t, x.store.StartBuild(x.ctx, "payload.orderId"))
	advanced, err := x.store.AdvanceBuild(x.ctx, "payload.orderId", storage.Coverage{Build: outdated.Build, Below: storage.MaxSeq}, 0)
	must(t, err)
	equal(t, "an earlier build has advanced", advanced, false)
	x.wantLookup("payload.orderId=1", false, "wanted")
	wantError(t, errorOf(x.store.Find(x.ctx, "payload.orderId", 7, storage.Range{Limit: 1})), storage.ErrNotCovered)
}

func testUnusedFieldIsDropped(t *testing.T, db database) {
	x := newIndexed(t, NewPostgresStore(db))
	x.finishBuild()
	x.enqueue("p", x.order("j", "1", "tenant", "acme"))
	db.exec(t, "UPDATE {schema}.consumer_tracking_fields SET used_at = now() - interval '2 days'")
	x.wantLookup("meta.tenant=acme", true, "j")
	compactAfter(x.fixture, "j", 0)
	left := db.column(t, "SELECT field FROM {schema}.consumer_tracking_fields UNION ALL SELECT field FROM {schema}.consumer_tracking_terms")
	equal(t, "fields and terms", left, []string{"meta.tenant", "meta.tenant"})
	x.wantLookup("payload.orderId=1", false, "j")
	x.finishBuild()
	x.wantLookup("payload.orderId=1", true, "j")
}

func TestStoredOnPostgresComparesServers(t *testing.T) {
	t.Parallel()
	at := func(url string) database { return database{DB: testsql.OpenTables(t, url)} } // it never connects
	tracker := &Tracker{shared: &shared{store: entryStore{NewPostgresStore(at("postgres://app@localhost:1/shop")).backend()}}}
	equal(t, "another database", tracker.StoredOnPostgres(at("postgres://other@127.0.0.1:1/jobs")), true)
	equal(t, "another port", tracker.StoredOnPostgres(at("postgres://app@localhost:2/shop")), false)
}
