package upgrade

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// onOwnPostgres returns a lab with both stores on a new server, whose locks and statistics no other test affects.
// It belongs to the full tier.
func onOwnPostgres(t *testing.T, release string) (*upgrade, testsql.DB) {
	testenv.Full(t)
	testenv.Transport(t, "postgres")
	server := testsql.Start(t, testsql.Postgres)
	db := server.Empty(t)
	l := e2e.NewPlay(t, &e2e.Postgres{Server: server, DB: db}, "1")
	addStores(l)
	return newUpgrade(l, release), db
}

// restoreFinishedWork leaves the records of a job and a workflow. It returns their list.
func restoreFinishedWork(u *upgrade) outputs {
	var before outputs
	u.restore("finished-work", notes{"before": &before}, func(old e2e.CLI) {
		runsJobs(old)
		before = remember(old, []string{"jobs", "ls", "--oldest-first", "--limit=2"})
	})
	return before
}

// runsJobs expects a new host to run a tracked job and a workflow.
func runsJobs(c e2e.CLI) {
	c.T.Helper()
	id := c.Publish()
	submit(c, id, "only: {type: play.job}")
	host := c.Work()
	db := databaseOf(c)
	e2e.Eventually(c.T, limit, "the job and the workflow succeed", func() bool {
		return db.IsEmpty("consumer_workflows WHERE state <> 'succeeded'") && slices.Contains(c.Tracked("complete"), id)
	})
	host.Stop(limit)
}

// failAt runs db migrate, and makes it fail in the last statement of a migration.
func failAt(c e2e.CLI, migration string) {
	c.T.Helper()
	db := databaseOf(c)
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

// countRows returns the number of rows in each of the tables.
func countRows(db testsql.DB, tables []string) map[string]string {
	counts := map[string]string{}
	for _, table := range tables {
		counts[table] = db.Column("SELECT count(*) FROM " + table)[0]
	}
	return counts
}

// It takes the list of migrations from the code, so it covers each new one.
func TestAFailureInAnyMigrationLosesNothingAndLeavesTheLastReleaseWorking(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	onPostgres(t, andRecent(postgresRelease, keysRelease, heldRelease), func(t *testing.T, u *upgrade) {
		restoreFinishedWork(u)
		applied := databaseOf(u.CLI).Column("SELECT name FROM " + pgsql.VersionTable)
		missing := slices.DeleteFunc(slices.Clone(pgsql.Migrations()), func(m pgsql.Migration) bool { return slices.Contains(applied, m.Name) })
		if len(missing) == 0 {
			t.Skip("the release has every migration")
		}
		for _, migration := range missing {
			t.Run(migration.Name, func(t *testing.T) {
				t.Parallel()
				l := e2e.NewPlay(t, e2e.NewEmptyPostgres(t), "1")
				addStores(l)
				recoverFromFailure(newUpgrade(l, u.release), migration)
			})
		}
	})
}

func recoverFromFailure(u *upgrade, migration pgsql.Migration) {
	before := restoreFinishedWork(u)
	db := databaseOf(u.CLI)
	// Even a failed command adds rows to these two tables.
	const changing = "('consumer_audit', '" + pgsql.VersionTable + "')"
	tables := db.Column("SELECT tablename FROM pg_tables WHERE schemaname = current_schema() AND tablename NOT IN " + changing)
	rowsBefore := countRows(db, tables)
	failAt(u.CLI, migration.Name)
	// The current build must work without the comments. Without any other migration, the release must find its data as it was.
	if !strings.HasPrefix(migration.Name, "comments_") {
		rowsAfter := countRows(db, tables)
		if !maps.Equal(rowsAfter, rowsBefore) {
			u.T.Errorf("the tables have\n%v rows, want\n%v", rowsAfter, rowsBefore)
		}
		if u.release == lastRelease {
			runsJobs(e2e.CLI{Lab: u.Lab, Binary: build(u.T, lastRelease, workerPackage)})
		}
		migrate(u.CLI)
	}
	before.expectOf(u.CLI)
	runsJobs(u.CLI)
}

func TestTheMigrationForKeysLetsWritersPassAndIndexesALargeTable(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	restoreFinishedWork(u)
	u.Edit("state: {transport: pg}\ntracking: {transport: pg}\n", "")
	db.Exec(`INSERT INTO consumer_jobs (queue, body) SELECT 'other', convert_to(repeat('x', 1000), 'UTF8') FROM generate_series(1, 10000)`)
	endReader := holdOpen(t, db, "SELECT FROM consumer_jobs LIMIT 1")
	migration := u.Start(u.Binary, nil, "db", "migrate")
	const waiting = "pg_stat_activity JOIN pg_locks USING (pid) WHERE wait_event = 'PgSleep' AND relation = '" + pgsql.VersionTable + "'::regclass"
	e2e.Eventually(t, limit, "the migration waits for the reader", func() bool { return !db.IsEmpty(waiting) })
	u.Publish()
	endReader()
	migration.Wait(limit)
	if db.IsEmpty("pg_index WHERE indexrelid = 'consumer_jobs_key'::regclass AND indisvalid") {
		t.Errorf("there is no index: %s", migration.Stderr.String())
	}

	db.Exec("DROP INDEX consumer_jobs_key")
	u.Extend("ordering: key")
	wantExit78(u.CLI, "lacks the index consumer_jobs_key: run consumer db migrate", "run", "--all")
}

func TestMigrateSucceedsBesideOverlappingTransactions(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	restoreFinishedWork(u)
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
	migration := u.Start(u.Binary, nil, "db", "migrate")
	code := migration.Wait(2 * time.Minute)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, migration.Stderr.Tail())
	}
	runsJobs(u.CLI)
}
