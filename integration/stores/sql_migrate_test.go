package stores

import (
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func testConcurrentMigrations(t *testing.T, server *testsql.Server) {
	db, applied := server.Empty(t), make([][]string, 4)
	var group sync.WaitGroup
	for i := range applied {
		group.Go(func() {
			var err error
			applied[i], err = (*sqldb.DB)(db.DB).Migrate(t.Context())
			if err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if !slices.Equal(slices.Concat(applied...), []string{"001_outbox", "002_dead_letters"}) {
		t.Errorf("applied %v", applied)
	}
}

func testMigrateCommand(t *testing.T, server *testsql.Server) {
	db := server.Empty(t)
	l := newSQLLab(t, e2e.NewPrivateRedis(t), db)
	l.Extend("dead_letter: {driver: sql, database: main}")
	script := command(l, "db", "migrate", "--print")
	if code, _, stderr := l.Run(e2e.Stock, "dlq", "ls", "--process=play"); code == 0 || !strings.Contains(stderr, "consumer db migrate") {
		t.Errorf("without tables: exit %d: %s", code, stderr)
	}
	if _, out, _ := l.Run(e2e.Stock, "doctor", "-o", "json"); !strings.Contains(out, "consumer db migrate") {
		t.Errorf("doctor without tables: %s", out)
	}
	for statement := range strings.SplitSeq(script+"\n"+script, ";\n\n") {
		db.Exec(statement)
	}
	db.Exec("DELETE FROM consumer_migrations WHERE version = 2")
	if got := command(l, "db", "migrate"); got != "main: applied 002_dead_letters\nmain: up to date\n" {
		t.Errorf("got %q", got)
	}
	if got := command(l, "db", "migrate", "-o", "json"); strings.Join(strings.Fields(got), "") != `[{"name":"main","applied":[],"up_to_date":true}]` {
		t.Errorf("as JSON: %s", got)
	}
}

func testMigrateWithoutCreate(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	user, _ := db.NewUser("SELECT ON consumer_migrations")
	testenv.Must(t, user.Migrate(t.Context()))
	db.Exec("DELETE FROM consumer_migrations WHERE version = 2")
	wantError(t, user.Migrate(t.Context()), "denied")
}

// testLockNames takes a lock as the previous release does, whose hosts share the table during a deploy.
func testLockNames(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	old, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	defer old.Rollback()
	_, err = old.Exec(map[sqldb.Dialect]string{
		sqldb.Postgres: `SELECT pg_try_advisory_xact_lock(hashtextextended(concat('consumer:', current_schema(), ':', $1::text), 0))`,
		sqldb.MySQL:    `SELECT get_lock(left(sha2(concat('consumer:', database(), ':', hex(?)), 256), 48), 0)`,
	}[db.Dialect], "outbox:é")
	testenv.Must(t, err)
	_, err = (*sqldb.DB)(db.DB).TryLock(t.Context(), "outbox:é")
	wantError(t, err, sqldb.ErrLocked.Error())
}

func TestOnlyProgramsThatAskLinkASQLDriver(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	for pkg, want := range map[string][2]bool{
		"": {}, "/cmd/consumer/cli": {}, "/database/postgres": {true, false}, "/database/mysql": {false, true}, "/cmd/consumer": {true, true},
	} {
		deps, err := exec.Command("go", "list", "-deps", "github.com/goconsumer/consumer"+pkg).Output()
		testenv.Must(t, err)
		if got := [2]bool{strings.Contains(string(deps), "/jackc/"), strings.Contains(string(deps), "/go-sql-driver/")}; got != want {
			t.Errorf("consumer%s links [pgx mysql]: got %v, want %v", pkg, got, want)
		}
	}
}
