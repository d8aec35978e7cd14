package upgrade

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// runsJobs expects a new host to run a tracked job and a workflow.
func runsJobs(c e2e.CLI) {
	c.T.Helper()
	id := c.Publish()
	submit(c, id, "only: {type: play.job}")
	host := c.Work()
	db := c.Broker.(*e2e.Postgres).DB
	e2e.Eventually(c.T, limit, "the job and the workflow succeed", func() bool {
		return db.IsEmpty("consumer_workflows WHERE state <> 'succeeded'") && slices.Contains(c.Tracked("complete"), id)
	})
	host.Stop(limit)
}

// failAt runs db migrate, and makes it fail in the last statement of a migration.
func failAt(c e2e.CLI, db testsql.DB, migration string) {
	c.T.Helper()
	db.Exec("ALTER TABLE " + pgsql.VersionTable + " ADD CONSTRAINT injected CHECK (name <> '" + migration + "')")
	code, _, stderr := c.Run(c.Binary, "db", "migrate")
	if code == 0 || !strings.Contains(stderr, "injected") {
		c.T.Fatalf("%s: exit code %d: %s", migration, code, stderr)
	}
	db.Exec("ALTER TABLE " + pgsql.VersionTable + " DROP CONSTRAINT injected")
}

// holdOpen runs a statement in a transaction that lasts until end is called or the test ends.
func holdOpen(t *testing.T, db testsql.DB, statement string) (end func() error) {
	t.Helper()
	tx, err := db.Pool.BeginTx(t.Context(), nil)
	if err == nil {
		_, err = tx.Exec(statement)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tx.Rollback
}

// It takes the list of migrations from the code, so it covers each new one.
func TestAFailureInAnyMigrationLeavesAReleaseThatWorks(t *testing.T) {
	t.Parallel()
	for _, release := range since(postgresRelease) {
		binary := build(t, release, workerPackage)
		applied := postgresLab(t, binary).Broker.(*e2e.Postgres).DB.Column("SELECT name FROM " + pgsql.VersionTable)
		for _, migration := range pgsql.Migrations() {
			if slices.Contains(applied, migration.Name) {
				continue
			}
			t.Run(release+"/"+migration.Name, func(t *testing.T) {
				t.Parallel()
				old, current := deployOn(postgresLab(t, binary), binary)
				runsJobs(old)
				failAt(current, old.Broker.(*e2e.Postgres).DB, migration.Name)
				if !strings.HasPrefix(migration.Name, "comments_") {
					runsJobs(old)
					migrate(current)
				}
				runsJobs(current)
			})
		}
	}
}

func TestTheQueuesAreLockedOnlyWhileTheOldHostsRun(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	host := old.Work()
	old.AwaitSuccess(limit, old.Publish())
	wantExit78(current, "an earlier release is using them", "db", "migrate")
	old.AwaitSuccess(limit, old.Publish())
	host.Stop(limit)

	tables := slices.Concat(pgsql.Queues.Tables(), pgsql.Keys.Tables())
	holdOpen(t, db, "LOCK "+strings.Join(tables, ", ")+" IN ROW EXCLUSIVE MODE")
	migrate(current)
	runsJobs(current)
}

func TestMigrateSucceedsBesideOverlappingTransactions(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	runsJobs(old)
	const connections = 12
	db.Pool.SetMaxOpenConns(connections + 1)
	ctx, stop := context.WithCancel(t.Context())
	var inserting sync.WaitGroup
	defer inserting.Wait()
	defer stop()
	for range connections {
		inserting.Go(func() {
			for ctx.Err() == nil {
				const insert = "INSERT INTO consumer_jobs (queue, body) VALUES ('other', '{}'); SELECT pg_sleep(%f)"
				_, err := db.Pool.Exec(fmt.Sprintf(insert, 0.3+0.3*rand.Float64()))
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	e2e.Eventually(t, limit, "the load has begun", func() bool { return !db.IsEmpty("consumer_jobs HAVING count(*) > 12") })
	migration := current.Start(current.Binary, nil, "db", "migrate")
	code := migration.Wait(2 * time.Minute)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, migration.Stderr.Tail())
	}
	runsJobs(current)
}

func TestMigrateConvertsNoRecordUntilItHasItsLocks(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	runsJobs(old)
	endBackup := holdOpen(t, db, "SELECT FROM consumer_tracking_terms")
	migration := current.Start(current.Binary, nil, "db", "migrate")
	e2e.Eventually(t, limit, "the migration gives way", func() bool { return strings.Contains(migration.Stderr.String(), "trying again") })
	if strings.Contains(migration.Stderr.String(), "tracking records") {
		t.Errorf("it has converted records in vain: %s", migration.Stderr.Tail())
	}
	old.Command("jobs", "ls")
	endBackup()
	code := migration.Wait(limit)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, migration.Stderr.Tail())
	}
	runsJobs(current)
}

func TestMigrateFinishesWhatTheKeysReleaseLeftHalfDone(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	runsJobs(old)
	before := remember(old, []string{"jobs", "ls"})
	failAt(e2e.CLI{Lab: old.Lab, Binary: build(t, keysRelease, workerPackage)}, db, "012_keys")
	wantExit78(old, "does not exist", "run", "--all")
	migrate(current)
	before.expectOf(current)
	runsJobs(current)
}

// The estimate in docs/upgrading.md is the time that this test logs.
func TestMigrateShowsItsProgress(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	const batch = 5000
	records := e2e.Sized(batch, 100_000)
	old.Edit("tracking: {", "tracking: {index: [payload.n], ")
	host := old.Work()
	for range records / batch {
		old.Publish(fmt.Sprint("--count=", batch), `--payload={"n":7,"text":"`+strings.Repeat("x", 200)+`"}`)
	}
	e2e.Eventually(t, 5*time.Minute, "the jobs have run", func() bool { return db.IsEmpty("consumer_jobs") })
	host.Stop(limit)

	started := time.Now()
	migration := current.Start(current.Binary, nil, "db", "migrate")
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
