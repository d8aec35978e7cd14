package upgrade

import (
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

func TestKeysAreTurnedOnAndOffBesideAnOldHost(t *testing.T) {
	t.Parallel()
	binary := build(t, postgresRelease, workerPackage)
	for name, newLab := range map[string]func(*testing.T) *e2e.Lab{
		"Redis":      func(t *testing.T) *e2e.Lab { return e2e.NewRedisPlay(t, "1") },
		"PostgreSQL": func(t *testing.T) *e2e.Lab { return postgresLab(t, binary) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			l.Edit("lease: 2s", "lease: 10s")
			old, plain := e2e.CLI{Lab: l, Binary: binary}, e2e.CLI{Lab: l, Binary: e2e.Worker}
			keyed := withConfig(plain, "fair_by: meta.tenantId")
			var ids []string
			publish := func(publishers ...e2e.CLI) {
				for _, c := range publishers {
					ids = append(ids, strings.Fields(c.Publish("--count=100", "--meta=tenantId=a", `--payload={"ms":20,"do":["RETRY","SUCCESS"]}`))...)
				}
			}
			publish(old)
			oldHost := old.Work()
			migrate(keyed)
			keyedHost := keyed.Work()
			publish(old, keyed, old)
			l.AwaitSuccess(limit, ids...)

			keyedHost.Stop(limit)
			publish(keyed, old)
			if !isOnPostgres(old) {
				plain.Work() // It returns the filed jobs to the list.
			}
			l.AwaitSuccess(limit, ids...)
			oldHost.Stop(limit)
			l.AwaitEmpty("play", limit)
			runs := len(l.ReadLedger())
			if runs != 2*len(ids) {
				t.Errorf("%d runs, want two for each of %d jobs", runs, len(ids))
			}
		})
	}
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
