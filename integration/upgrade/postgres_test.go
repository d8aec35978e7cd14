package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func deployOnPostgres(t *testing.T, keys ...string) (old, current e2e.CLI, db testsql.DB) {
	t.Parallel()
	binary := build(t, postgresRelease, workerPackage)
	old, current = deployOn(postgresLab(t, binary), binary, keys...)
	return old, current, old.Broker.(*e2e.Postgres).DB
}

func wantExit78(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	code, stdout, stderr := c.Run(c.Binary, args...)
	if code != cli.ExitConfig || !strings.Contains(stdout+stderr, text) {
		c.T.Errorf("%v: exit code %d, want 78 and %q: %s%s", args, code, text, stdout, stderr)
	}
}

func TestMigrateRefusesLiveHostsAndLocksThemOut(t *testing.T) {
	for name, sections := range map[string][]string{"both stores": nil, "only tracking": {"state: {transport: pg}\n", ""}} {
		t.Run(name, func(t *testing.T) {
			old, current, db := deployOnPostgres(t)
			old.Edit(sections...)
			id := old.Publish()
			host := old.Work()
			old.AwaitState("complete", id)
			wantExit78(current, "consumer db migrate", "run", "--all")
			// The server has not yet counted the reads of a host that has just started.
			db.Exec("SELECT pg_stat_reset_single_table_counters('consumer_tracking_jobs_due'::regclass)")
			wantExit78(current, "an earlier release is using them", "db", "migrate")
			old.AwaitState("complete", id, old.Publish())

			host.Stop(limit)
			migrate(current)
			wantExit78(old, "does not exist", "run", "--all")
			old.Command("db", "migrate")
			wantExit78(old, "does not exist", "run", "--all")
		})
	}
}

// wideWorkflow has a step whose list of needs was too long for its row, and one that waits for a failure.
func wideWorkflow() (steps []string) {
	var needs []string
	for i := range 120 {
		var delay time.Duration
		if i == 118 {
			delay = time.Hour
		}
		steps = append(steps, fmt.Sprintf("s%03d: {type: play.job, delay_ms: %d}", i, delay.Milliseconds()))
		if i%2 == 0 {
			needs = append(needs, fmt.Sprintf("s%03d", i))
		}
	}
	return append(steps, "join: {type: play.job, needs: ["+strings.Join(needs, ", ")+"]}", "undo: {type: play.job, needs: [join], when: failed}")
}

func TestStoresInFlightSurviveTheMigration(t *testing.T) {
	for name, upgrade := range map[string]func(e2e.CLI, testsql.DB){"by the command": migrateWithAnInterruption, "by its script": migrateByScript} {
		t.Run(name, func(t *testing.T) {
			old, current, db := deployOnPostgres(t, idempotency)
			old.Edit("tracking: {", "tracking: {index: [payload.n], ")
			submit(old, "wide", wideWorkflow()...)
			done := old.Publish("--meta=idempotencyKey=k", "--meta=uniqueKey=k", `--payload={"n":7,"text":"\u0000"}`)
			host := old.Work()
			old.AwaitSuccess(limit, done)
			e2e.Eventually(t, limit, "all steps but one have run", func() bool { return db.IsEmpty("consumer_workflows WHERE succeeded < 119") })
			e2e.Eventually(t, limit, "the field is indexed", func() bool { return !db.IsEmpty("consumer_tracking_fields") })
			host.Stop(limit)
			cancelled := old.Publish()
			old.Command("jobs", "cancel", cancelled)
			old.Publish("--count=4500", "--delay=2h")
			// The jobs that are inserted during the migration come after these.
			everyRecord := []string{"jobs", "ls", "--oldest-first", fmt.Sprint("--limit=", 120+2+4500)}
			before := remember(old, []string{"jobs", "show", done}, []string{"jobs", "show", cancelled}, []string{"workflows", "show", "wide"},
				everyRecord, []string{"jobs", "ls", "--where=payload.n=7"})
			worker, _ := db.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + db.Name())
			current.Edit("index: [payload.n], ", "")

			inserted := keepInserting(t, db, func() { upgrade(current, db) })
			current.Edit(db.URL, worker.URL)
			before.expectOf(current)
			if db.IsEmpty("pg_indexes WHERE indexname LIKE 'consumer_tracking_field_%'") {
				t.Error("the field has lost its index")
			}
			if got := current.Publish("--meta=uniqueKey=k"); got != done {
				t.Errorf("a duplicate of %s was published as %s", done, got)
			}
			duplicate := current.Publish("--meta=idempotencyKey=k")
			db.Exec("UPDATE consumer_jobs SET due_at = now() WHERE due_at < now() + interval '90 minutes'")
			current.Work()
			awaitWorkflows(current, "succeeded", 1)
			current.AwaitSuccess(limit, inserted...)
			current.AwaitState("discarded", cancelled, duplicate)
			if ran := current.RunIDs(); len(ran) != 122+len(inserted) || slices.Contains(ran, cancelled) {
				t.Errorf("%d jobs have run, want 121 steps, one job and %d inserted ones", len(ran), len(inserted))
			}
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
	blocker, err := db.Pool.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer blocker.Rollback()
	// A trigger outlasts the renaming of the table, and needs no lock on it until the second batch.
	db.Exec(`CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF EXISTS (SELECT FROM consumer_tracking_records) THEN PERFORM pg_advisory_xact_lock(7); END IF; RETURN NULL; END $$`)
	db.Exec("CREATE TRIGGER pause BEFORE DELETE ON consumer_tracking_jobs EXECUTE FUNCTION pause()")
	_, err = blocker.Exec("SELECT pg_advisory_xact_lock(7)")
	if err != nil {
		t.Fatal(err)
	}
	first := current.Start(current.Binary, nil, "db", "migrate")
	e2e.Eventually(t, limit, "the second batch waits", func() bool { return !db.IsEmpty("pg_locks WHERE NOT granted") })
	first.Signal(syscall.SIGKILL)
	first.AwaitKilled()
	blocker.Rollback()
	if db.IsEmpty("consumer_tracking_jobs HAVING count(*) > 4500") {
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

func TestOldCancellationsIndexesAndWideWorkflowsOpenWhole(t *testing.T) {
	t.Parallel()
	onPostgres(t, keysRelease, nil, func(t *testing.T, old, current e2e.CLI) {
		old.Edit("tracking: {", "tracking: {index: [payload.n], ")
		old.Command("db", "migrate")
		db := old.Broker.(*e2e.Postgres).DB
		submit(old, "wide", wideWorkflow()...)
		host := old.Work()
		e2e.Eventually(t, limit, "all steps but one have run", func() bool { return db.IsEmpty("consumer_workflows WHERE succeeded < 119") })
		host.Stop(limit)
		cancelled := old.Publish(`--payload={"n":7,"text":"\u0000"}`)
		old.Command("jobs", "cancel", cancelled)
		before := remember(old, []string{"jobs", "show", cancelled}, []string{"jobs", "ls", "--limit=0"}, []string{"workflows", "show", "wide"})

		migrate(current)
		before.expectOf(current)
		wantPrinted(current, cancelled, "jobs", "ls", "--where=payload.n=7")
		db.Exec("UPDATE consumer_jobs SET due_at = now()")
		current.Work()
		awaitWorkflows(current, "succeeded", 1)
		current.AwaitEmpty("play", limit)
		ran := current.RunIDs()
		if len(ran) != 121 || slices.Contains(ran, cancelled) {
			t.Errorf("%d jobs have run, want only the 121 steps", len(ran))
		}
	})
}
