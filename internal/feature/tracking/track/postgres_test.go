package track

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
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
	testenv.Must(t, err)
}

// column returns the results of a query for one text.
func (d database) column(t testing.TB, sql string) (values []string) {
	t.Helper()
	testenv.Must(t, pgsql.Run(t.Context(), d.DB, pgsql.Column(&values, sql)))
	return values
}

func (d database) count(t testing.TB, table string) int {
	t.Helper()
	n, err := strconv.Atoi(d.column(t, "SELECT count(*)::text FROM {schema}.consumer_tracking_"+table)[0])
	testenv.Must(t, err)
	return n
}

// emptied is much faster than a new schema.
func (d database) emptied(t testing.TB) database {
	for _, table := range pgsql.Tracking.Tables() {
		d.exec(t, "DELETE FROM {schema}."+table)
	}
	d.exec(t, "ALTER TABLE {schema}.consumer_tracking_records ALTER seq RESTART")
	return d
}

func (d database) buildIndexes(t testing.TB, names ...string) {
	fields, err := recordstore.IndexedFields(names, false)
	testenv.Must(t, err)
	testenv.Must(t, errorOf(pgmigrate.Migrate(t.Context(), d.DB, fields...)))
}

// withoutLoops returns a tracker that calls its store only when the test says so.
func withoutLoops(t *testing.T, store tracking.Store, options tracking.Options) *fixture {
	f := newFixture(t, store, options)
	f.Tracker.background.stop(t.Context())
	t.Cleanup(f.Tracker.background.resume)
	return f
}

func TestPostgresStore(t *testing.T) {
	t.Parallel()
	for _, kind := range testsql.PostgresKinds {
		t.Run(string(kind), func(t *testing.T) {
			// Without fsync, a commit still survives a crash of the server, though not of the machine.
			db := newDatabase(t, testsql.Start(t, kind, "-c", "fsync=off", "-c", "autovacuum=off"))
			db.buildIndexes(t, "payload.orderId") // So the other field of orderIndex has none.
			testStore(t, func(t *testing.T) tracking.Store { return tracking.NewPostgresStore(db.emptied(t)) })
			for name, test := range map[string]func(*testing.T, database){
				"AnswersAsTheMemoryStoreDoes":      testAnswersAsTheMemoryStoreDoes,
				"ShortPathsFollowTheRules":         testShortPathsFollowTheRules,
				"Subscribers":                      testSubscribersOnPostgres,
				"FirstRunsReadNoRecord":            testFirstRunsReadNoRecord,
				"ReadersMissNothingOfManyWriters":  testReadersMissNothingOfManyWriters,
				"JobsCanBeReadWithSQL":             testJobsCanBeReadWithSQL,
				"AnyTextIsStored":                  testAnyTextIsStored,
				"DueJobsGoToOneHost":               testDueJobsGoToOneHost,
				"OldEventsAreDeleted":              testOldEventsAreDeleted,
				"FewChangesAreNotCollected":        testFewChangesAreNotCollected,
				"LateCommitIsNotMissed":            testLateCommitIsNotMissed,
				"ColumnsAreTheTruth":               testColumnsAreTheTruth,
				"ValuesKeepTheirBytes":             testValuesKeepTheirBytes,
				"RepeatedErrorTakesLittleSpace":    testRepeatedErrorTakesLittleSpace,
				"CountsFollowSQL":                  testCountsFollowSQL,
				"SearchAgreesWithTheMemoryStore":   testSearchAgreesWithTheMemoryStore,
				"SearchRunsInFewStatements":        testSearchRunsInFewStatements,
				"MissingIndexIsNamed":              testMissingIndexIsNamed,
				"OneHostExpiresInLargeBatches":     testOneHostExpiresInLargeBatches,
				"DamagedEntryIsReported":           testDamagedEntryIsReported,
				"FullDiskLosesNothing":             testFullDiskLosesNothing,
				"CrashLosesNoConfirmedWrite":       testCrashLosesNoConfirmedWrite,
				"LockedRecordHoldsUpNoOther":       testLockedRecordHoldsUpNoOther,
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
	testenv.Must(t, err)
	defer func() { testenv.Must(t, unrelated.Rollback(t.Context())) }()
	_, err = unrelated.Exec(t.Context(), "SELECT pg_current_xact_id()")
	testenv.Must(t, err)

	reader := newIndexed(t, tracking.NewPostgresStore(db))
	events := reader.subscribe(tracking.EventFilter{})
	var writers sync.WaitGroup
	defer writers.Wait()
	for host := range hosts {
		f := withoutLoops(t, tracking.NewPostgresStore(db.connect(t)), tracking.Options{})
		random := rand.New(rand.NewPCG(uint64(host), 0))
		writers.Go(func() {
			for round := range rounds {
				// All hosts also create and change the same ids, each in another order.
				jobs := []*core.Job{f.order(fmt.Sprint(host, "-", round), "1")}
				for _, n := range random.Perm(shared) {
					jobs = append(jobs, f.order(strconv.Itoa(n), "2"))
				}
				err := modifyUntilUnlocked(f, idsOfJobs(jobs), round%2 == 0, func(n *jobrecord.Entry) {
					if n.Empty() {
						job := jobs[slices.Index(idsOfJobs(jobs), n.ID)]
						f.rules.Apply(n, &jobrecord.Update{Subject: f.subjectOf(f.siteOf("p"), job), At: time.Now()}, time.Now())
					}
					n.Records[0].Attempt, n.Records[0].Changed = n.Records[0].Attempt+1, true
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}

	const total = hosts*rounds + shared
	announced := map[string]bool{}
	for range total {
		announced[reader.expect(events, tracking.EventEnqueue).JobID] = true
	}
	writers.Wait()
	equal(t, "jobs with an event", len(announced), total)
	equal(t, "jobs in the index", len(reader.matches(tracking.Query{Where: "payload.orderId=1"})), hosts*rounds)
	counts, err := reader.Counts(reader.ctx, "p", "")
	testenv.Must(t, err)
	equal(t, "count", counts[tracking.StateInactive], total)
	for n := range shared {
		equal(t, "increments", reader.get(strconv.Itoa(n)).Attempt, hosts*rounds)
	}
}

// modifyUntilUnlocked repeats what a tracker would park.
func modifyUntilUnlocked(f *fixture, ids []string, likelyNew bool, fn func(*jobrecord.Entry)) error {
	for {
		err := recordstore.ModifyEntries(f.ctx, f.store.Backend, ids, likelyNew, fn)
		locked, isLocked := errors.AsType[*recordstore.LockedError](err)
		if !isLocked {
			return err
		}
		ids = locked.IDs
	}
}

func idsOfJobs(jobs []*core.Job) (ids []string) {
	for _, job := range jobs {
		ids = append(ids, job.ID)
	}
	return ids
}

func testAnyTextIsStored(t *testing.T, db database) {
	x := newIndexed(t, tracking.NewPostgresStore(db))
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
		retry.Attempt.Error, retry.Logs = text, []jobrecord.LogLine{{Text: text}}
		x.send(retry)
		got := x.get(text)
		equal(t, "record", []string{got.ID, got.Process, got.Error, x.logTexts(text)[0]}, []string{text, text, text, text})
		equal(t, "list", x.matches(tracking.Query{Process: text, Type: got.Type}), []string{text})
		x.wantLookup("payload.orderId=1", true, text)
		x.maintainAfter(2 * time.Hour)
		x.wantState(text, tracking.StateInactive)

		testenv.Must(t, x.Cancel(x.ctx, text))
		x.wantDropped([]*core.Job{job}, true)
		due, delayed, err := x.store.CountStale(x.ctx, text, time.Now())
		testenv.Must(t, err)
		equal(t, "stale messages", due+delayed, 1)
		x.maintainAfter(100 * day)
		x.maintainAfter(200 * day)
		clear(x.scans)
		for _, table := range []string{"records", "logs", "stale"} {
			equal(t, "rows in "+table, db.count(t, table), 0)
		}
	}
}

func testDueJobsGoToOneHost(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	f.record("first", time.Hour)
	f.record("second", 2*time.Hour)
	f.record("later", 4*time.Hour)
	now := time.Now().Add(3 * time.Hour)
	for _, step := range []struct {
		after time.Duration
		want  []string
	}{{want: []string{"first"}}, {after: time.Second, want: []string{"second"}}, {after: time.Second}, {after: time.Minute, want: []string{"first"}}} {
		ids, err := f.store.Due(f.ctx, now.Add(step.after), 1)
		testenv.Must(t, err)
		equal(t, "due ids", ids, step.want)
	}
}

func testFewChangesAreNotCollected(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	changesAfter := func(ids []string) int {
		for _, id := range ids {
			f.send(f.runOf(id, 1, core.OutcomeSuccess))
		}
		testenv.Must(t, errorOf(f.store.Due(f.ctx, time.Now(), 1)))
		return int(db.count(t, "changes"))
	}
	ids := numbers(102)
	equal(t, "changes after the first call", changesAfter(ids[:1]), 0)
	equal(t, "changes after a further job", changesAfter(ids[1:2]), 1)
	counts, err := f.Counts(f.ctx, "", "")
	testenv.Must(t, err)
	equal(t, "complete jobs", int(counts[tracking.StateComplete]), 2)
	equal(t, "changes after many jobs", changesAfter(ids[2:]), 0)
}

func testOldEventsAreDeleted(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	_, start, err := f.store.Events(f.ctx, "")
	testenv.Must(t, err)
	f.send(f.runOf("j", 1, core.OutcomeSuccess))
	_, early, err := f.store.Events(f.ctx, "")
	testenv.Must(t, err)
	for range 32 {
		testenv.Must(t, f.store.modify(f.ctx, []string{"j"}, func(n *jobrecord.Entry) {
			n.Records[0].Events = make([]jobrecord.Event, 1000)
			n.Records[0].Changed = true
		}))
	}
	for range 2 { // The second call trims what the first has collected.
		testenv.Must(t, errorOf(f.store.Due(f.ctx, time.Now(), 1)))
		_, _, err = f.store.Events(f.ctx, "")
		testenv.Must(t, err)
	}
	equal(t, "changes", db.count(t, "changes"), 0)
	for _, position := range []string{start, early} {
		events := eventsAfter(t, f.store, position)
		equal(t, "events after "+position, []any{events[0].Name, len(events)}, []any{recordstore.EventGap, 20_001})
	}
	counts, err := f.Counts(f.ctx, "", "")
	testenv.Must(t, err)
	worked, err := f.WorkTime(f.ctx)
	testenv.Must(t, err)
	equal(t, "totals", []any{counts[tracking.StateComplete], counts[tracking.StateInactive], worked}, []any{int64(1), int64(0), time.Second})
}

func testLateCommitIsNotMissed(t *testing.T, db database) {
	f := newFixture(t, tracking.NewPostgresStore(db), tracking.Options{})
	events := f.subscribe(tracking.EventFilter{})
	late := f.order("late", "1")
	records := newPublishRecords(&hooks{recorder: f.Recorder, site: f.siteOf("p")}, []core.Outgoing{{Job: late}})
	statements, _ := pgstore.Insert(records, []core.Message{{ID: late.ID}})
	tx := pgsql.Begin(db.connect(t))
	defer tx.Close()
	tx.AllowSilence(time.Minute)
	testenv.Must(t, tx.Send(f.ctx, statements...))

	f.record("early", 0)
	equal(t, "the first event", f.expect(events, tracking.EventEnqueue).JobID, "early")
	testenv.Must(t, tx.Commit(f.ctx))
	equal(t, "the second event", f.expect(events, tracking.EventEnqueue).JobID, "late")
	equal(t, "count", countOf(f, tracking.StateInactive), 2)
}

func countOf(f *fixture, state tracking.State) int64 {
	f.t.Helper()
	counts, err := f.Counts(f.ctx, "", "")
	testenv.Must(f.t, err)
	return counts[state]
}
