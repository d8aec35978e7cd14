package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// withConfig returns c with a copy of its config, whose process has a further key.
func withConfig(c e2e.CLI, key string) e2e.CLI {
	l := e2e.NewBareLab(c.T, c.Broker)
	l.LedgerFile = c.LedgerFile
	l.Configure(c.ReadConfig())
	l.Extend(key)
	return e2e.CLI{Lab: l, Binary: c.Binary}
}

func TestTheMigrationForKeysLetsWritersPassAndIndexesALargeTable(t *testing.T) {
	old, current, db := deployOnPostgres(t)
	old.Edit("state: {transport: pg}\ntracking: {transport: pg}\n", "")
	keyed := withConfig(current, "ordering: key")
	db.Exec(`INSERT INTO consumer_jobs (queue, body) SELECT 'other', convert_to(repeat('x', 1000), 'UTF8') FROM generate_series(1, 10000)`)
	reader, err := db.Pool.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Rollback()
	_, err = reader.Exec("SELECT FROM consumer_jobs LIMIT 1")
	if err != nil {
		t.Fatal(err)
	}
	migration := current.Start(current.Binary, nil, "db", "migrate")
	// Other tests share the server. The lock on the version table identifies this schema's migration.
	const waiting = "pg_stat_activity JOIN pg_locks USING (pid) WHERE wait_event = 'PgSleep' AND relation = '" + pgsql.VersionTable + "'::regclass"
	e2e.Eventually(t, limit, "the migration waits for the reader", func() bool { return !db.IsEmpty(waiting) })
	current.Publish()
	reader.Rollback()
	migration.Wait(limit)
	if db.IsEmpty("pg_index WHERE indexrelid = 'consumer_jobs_key'::regclass AND indisvalid") {
		t.Errorf("there is no index: %s", migration.Stderr.String())
	}

	db.Exec("DROP INDEX consumer_jobs_key")
	wantExit78(keyed, "lacks the index consumer_jobs_key: run consumer db migrate", "run", "--all")
}

func TestOldOrderingKeysKeepTheirOrderAndStayBlocked(t *testing.T) {
	t.Parallel()
	fromKeysRelease(t, []string{"ordering: key", "retry_order: strict"}, func(t *testing.T, old, current e2e.CLI) {
		old.Edit("base_delay: 100ms", "base_delay: 5m", "lease: 1m", "lease: 5s")
		publish := func(c e2e.CLI, key, flag string) []string {
			return strings.Fields(c.Publish("--meta=partitionKey="+key, flag))
		}
		// The broker stores a hash of so long a key.
		long := strings.Repeat("größer", 50)
		blocked := publish(old, long, `--payload={"do":["RETRY","SUCCESS"]}`)
		blocked = append(blocked, publish(old, long, "--count=2")...)
		claimed := publish(old, "claimed", stallingImport)
		claimed = append(claimed, publish(old, "claimed", "--count=2")...)
		host := old.Work()
		blockage := "is blocked by job " + blocked[0]
		awaitPrinted(old, blockage, "stats")
		old.AwaitState("failed", blocked[0])
		old.AwaitRows(claimed[0], 1)
		host.Kill()
		old.Mark("go")
		waiting := publish(old, "waiting", "--count=20")

		migrate(current)
		wantPrinted(current, blockage, "stats")
		blocked = append(blocked, publish(current, long, "--count=1")...)
		waiting = append(waiting, publish(current, "waiting", "--count=1")...)
		current.Work()
		current.AwaitSuccess(limit, slices.Concat(claimed, waiting)...)
		wantRunsInOrder(current, claimed)
		wantRunsInOrder(current, waiting)
		wantPrinted(current, "with 3 behind it", "stats")

		current.Command("jobs", "retry", blocked[0])
		current.AwaitSuccess(limit, blocked...)
		wantRunsInOrder(current, slices.Concat(blocked[:1], blocked))
		current.AwaitEmpty("play", limit)
	})
}

func TestOldHeldJobStaysFirstUntilItIsCancelled(t *testing.T) {
	t.Parallel()
	fromHeldRelease(t, []string{"ordering: key", "retry_order: hold"}, func(t *testing.T, old, current e2e.CLI) {
		held := old.Publish("--meta=partitionKey=a", failing)
		behind := old.Publish("--meta=partitionKey=a")
		host := old.Work()
		e2e.Eventually(t, limit, "the job is held", func() bool { return len(host.Logged("job.held")) > 0 })
		host.Stop(limit)

		migrate(current)
		current.Work()
		current.AwaitSuccess(limit, current.Publish("--meta=partitionKey=b"))
		wantPrinted(current, held, "stats")
		if slices.Contains(current.RunIDs(), behind) {
			t.Error("a job has overtaken the held one")
		}
		current.Command("jobs", "cancel", held)
		current.AwaitSuccess(limit, behind)
		wantRunsInOrder(current, []string{held, behind})
	})
}

// wantRunsInOrder ignores the runs of other jobs.
func wantRunsInOrder(c e2e.CLI, want []string) {
	c.T.Helper()
	got := slices.DeleteFunc(c.RunIDs(), func(id string) bool { return !slices.Contains(want, id) })
	if !slices.Equal(got, want) {
		c.T.Errorf("the jobs ran as %v, want %v", got, want)
	}
}

func TestOldTenantsKeepTheirJobsAndTurns(t *testing.T) {
	t.Parallel()
	fromKeysRelease(t, []string{"fair_by: meta.tenantId"}, func(t *testing.T, old, current e2e.CLI) {
		old.Edit("concurrency: 8", "concurrency: 1")
		flood := strings.Fields(old.Publish("--meta=tenantId=a", "--count=60", `--payload={"ms":5}`))
		others := []string{old.Publish("--meta=tenantId=b"), old.Publish()}

		migrate(current)
		wantPrinted(current, "most jobs wait for a (60)", "stats")
		current.Work()
		current.AwaitEmpty("play", limit)
		ran := current.RunIDs()
		e2e.SameIDs(t, "runs", ran, slices.Concat(flood, others))
		for _, id := range others {
			position := slices.Index(ran, id)
			if position > len(flood)/2 {
				t.Errorf("job %s has waited for %d others", id, position)
			}
		}
	})
}
