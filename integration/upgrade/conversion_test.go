package upgrade

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// These tests cover the conversion of the records and workflows of postgresRelease.

// delayedCopies makes the conversion take several batches.
const delayedCopies = 4500

// copyRecord multiplies the newest record of postgresRelease, because a fixture of thousands would be too large.
// Copy n has the id ID-n, and the nth number after that of the record.
func copyRecord(db testsql.DB, id string, copies int) {
	db.Exec(`INSERT INTO consumer_tracking_jobs
		SELECT copied.* FROM consumer_tracking_jobs original, generate_series(1, ?::int) n, jsonb_populate_record(original, jsonb_build_object(
			'id', original.id || '-' || n, 'seq', original.seq + n, 'first_seq', original.first_seq + n)) copied
		WHERE original.id = ?`, copies, id)
	db.Exec("UPDATE consumer_tracking_writes SET last_seq = last_seq + ? WHERE position = (SELECT max(position) FROM consumer_tracking_writes)", copies)
}

// copyDelayedJob also adds what the release would have listed for the copies.
func (s *storesInFlight) copyDelayedJob(db testsql.DB) {
	copyRecord(db, s.Delayed, delayedCopies)
	original := s.Records[len(s.Records)-1].(map[string]any)
	for n := 1; n <= delayedCopies; n++ {
		listed := maps.Clone(original)
		listed["id"] = fmt.Sprint(s.Delayed, "-", n)
		listed["seq"] = original["seq"].(float64) + float64(n)
		s.Records = append(s.Records, listed)
	}
}

func TestStoresInFlightSurviveTheMigration(t *testing.T) {
	t.Parallel()
	for name, convert := range map[string]func(e2e.CLI, testsql.DB){"by the command": migrateWithAnInterruption, "by its script": migrateByScript} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u, db := onOwnPostgres(t, postgresRelease)
			stores := restoreStoresInFlight(u)
			stores.copyDelayedJob(db)
			worker, _ := db.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + db.Name())
			u.Edit("index: [payload.n], ", "")

			inserted := keepInserting(t, db, func() { convert(u.CLI, db) })
			u.Edit(db.URL, worker.URL)
			stores.expectOf(u.CLI)
			stores.finish(u.CLI, inserted)
			if !db.IsEmpty("consumer_tracking_records GROUP BY seq HAVING count(*) > 1") {
				t.Error("a numeric id was used again")
			}
		})
	}
}

// keepInserting inserts jobs during a call. They may wait only for the moment in which their table gains a column.
func keepInserting(t *testing.T, db testsql.DB, call func()) (ids []string) {
	var ended atomic.Bool
	var inserting sync.WaitGroup
	inserting.Go(func() {
		for ; !ended.Load(); time.Sleep(20 * time.Millisecond) {
			id := fmt.Sprint("inserted-", len(ids))
			_, err := db.Pool.Exec(`SET LOCAL lock_timeout = '2s'; INSERT INTO consumer_jobs (queue, body) VALUES ('play', '` + e2e.Envelope(id, "play.job", "{}") + `')`)
			if err != nil {
				t.Error(err)
				return
			}
			ids = append(ids, id)
		}
	})
	defer ended.Store(true)
	call()
	ended.Store(true)
	inserting.Wait()
	return ids
}

// migrateWithAnInterruption kills the first run between two batches of records.
func migrateWithAnInterruption(current e2e.CLI, db testsql.DB) {
	t := current.T
	// A trigger outlasts the renaming of the table, and needs no lock on it until the second batch.
	db.Exec(`CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF EXISTS (SELECT FROM consumer_tracking_records) THEN PERFORM pg_advisory_xact_lock(7); END IF; RETURN NULL; END $$`)
	db.Exec("CREATE TRIGGER pause BEFORE DELETE ON consumer_tracking_jobs EXECUTE FUNCTION pause()")
	unblock := holdOpen(t, db, "SELECT pg_advisory_xact_lock(7)")
	first := current.Start(current.Binary, nil, "db", "migrate")
	e2e.Eventually(t, limit, "the second batch waits", func() bool { return !db.IsEmpty("pg_locks WHERE NOT granted") })
	first.Signal(syscall.SIGKILL)
	first.AwaitKilled()
	unblock()
	if db.IsEmpty(fmt.Sprint("consumer_tracking_jobs HAVING count(*) > ", delayedCopies)) {
		t.Error("the old release has lost records")
	}
	// Each store lacks one, and either can report first.
	wantExit78(current, "lacks the migration", "run", "--all")
	migrate(current)
}

func migrateByScript(current e2e.CLI, db testsql.DB) {
	script := current.Command("db", "migrate", "--print")
	if !strings.Contains(script, "SQL cannot convert its tracking records") {
		current.T.Errorf("the script starts with %.200s", script)
	}
	for range 2 {
		_, err := db.Pool.Exec(script)
		if err != nil {
			current.T.Fatal(err)
		}
	}
	_, err := db.Pool.Exec("INSERT INTO consumer_tracking_records (id) VALUES ('early')")
	if err == nil || !strings.Contains(err.Error(), "not converted yet") {
		current.T.Errorf("a record before the conversion: %v", err)
	}
	wantExit78(current, "lacks the migration 011", "run", "--all")
	migrate(current)
}

func TestMigrateConvertsNoRecordUntilItHasItsLocks(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	restoreFinishedWork(u)
	endBackup := holdOpen(t, db, "SELECT FROM consumer_tracking_terms")
	migration := u.Start(u.Binary, nil, "db", "migrate")
	e2e.Eventually(t, limit, "the migration gives way", func() bool { return strings.Contains(migration.Stderr.String(), "trying again") })
	if strings.Contains(migration.Stderr.String(), "tracking records") {
		t.Errorf("it has converted records in vain: %s", migration.Stderr.Tail())
	}
	if db.IsEmpty("consumer_tracking_jobs") {
		t.Error("the old records cannot be read meanwhile")
	}
	endBackup()
	code := migration.Wait(limit)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, migration.Stderr.Tail())
	}
	runsJobs(u.CLI)
}

func TestMigrateFinishesWhatTheKeysReleaseLeftHalfDone(t *testing.T) {
	t.Parallel()
	onPostgres(t, []string{postgresRelease}, func(t *testing.T, u *upgrade) {
		var before outputs
		u.restore("half-converted", notes{"before": &before}, func(old e2e.CLI) {
			runsJobs(old)
			before = remember(old, []string{"jobs", "ls"})
			failAt(e2e.CLI{Lab: old.Lab, Binary: build(t, keysRelease, workerPackage)}, "012_keys")
			wantExit78(old, "does not exist", "run", "--all")
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		runsJobs(u.CLI)
	})
}

// The estimate in docs/upgrading.md is the time that this test logs.
func TestMigrateShowsItsProgress(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	u.Edit("tracking: {", "tracking: {index: [payload.n], ")
	var id string
	u.restore("indexed-record", notes{"id": &id}, func(old e2e.CLI) {
		host := old.Work()
		e2e.Eventually(t, limit, "the field is indexed", func() bool { return !db.IsEmpty("consumer_tracking_fields") })
		id = old.Publish(`--payload={"n":7,"text":"` + strings.Repeat("x", 200) + `"}`)
		old.AwaitState("complete", id)
		host.Stop(limit)
	})
	records := e2e.Sized(5000, 100_000)
	copyRecord(db, id, records-1)

	started := time.Now()
	migration := u.Start(u.Binary, nil, "db", "migrate")
	code := migration.Wait(5 * time.Minute)
	progress := migration.Stderr.String()
	t.Logf("%d records in %s:\n%s", records, time.Since(started), progress)
	t.Log("their new size:", db.Column("SELECT pg_size_pretty(pg_total_relation_size('consumer_tracking_records'))"))
	for _, done := range []int{2000, records} {
		want := fmt.Sprintf("converting tracking records: %d of %d\n", done, records)
		if code != 0 || !strings.Contains(progress, want) {
			t.Errorf("exit code %d, want 0 and %q", code, want)
		}
	}
}
