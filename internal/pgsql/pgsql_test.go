package pgsql_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestSchema(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		for name, test := range map[string]func(*testing.T, *testsql.Server){
			"concurrent migrations take turns": testConcurrentMigrations, "the script can be repeated": testScript,
			"hidden migrations are not missing": testHiddenVersion, "a schema without USAGE is not empty": testClosedSchema,
			"obstacles are named": testObstacles, "the session's defaults do not matter": testSessionDefaults,
			"a statement for one use is not prepared": testOnce, "every table and column has a comment": testComments,
			"dropped functions are restored": testDroppedFunctions,
		} {
			t.Run(name, func(t *testing.T) { test(t, server) })
		}
	})
}

// inSchema returns the URL of a schema that does not exist yet.
func inSchema(db testsql.DB, escapedName string) string {
	base, _, _ := strings.Cut(db.URL, "?")
	return base + "?schema=" + escapedName
}

func wantSetupError(t *testing.T, db pgsql.DB, part string) {
	t.Helper()
	err := pgsql.Verify(t.Context(), db, pgsql.State)
	if !setuperr.Is(err) || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want a setup error with %q", err, part)
	}
}

func testConcurrentMigrations(t *testing.T, server *testsql.Server) {
	db := testsql.OpenTables(t, inSchema(server.Empty(t), "Odd%20%22name%27"))
	wantSetupError(t, db, "consumer db migrate")
	applied := make([][]string, 3)
	var hosts sync.WaitGroup
	for i := range applied {
		hosts.Go(func() {
			var err error
			applied[i], err = pgmigrate.Migrate(t.Context(), db)
			if err != nil {
				t.Error(err)
			}
		})
	}
	hosts.Wait()
	applied = slices.DeleteFunc(applied, func(names []string) bool { return names == nil })
	err := pgsql.Verify(t.Context(), db, pgsql.State)
	if len(applied) != 1 || err != nil || db.Schema() != `Odd "name'` {
		t.Errorf("applied %q in schema %q: %v", applied, db.Schema(), err)
	}
}

func testScript(t *testing.T, server *testsql.Server) {
	admin := server.Empty(t)
	for range 2 {
		script := pgmigrate.KeepBlocksWhole(pgmigrate.Script(`$consumer$ '"\`))
		_, err := admin.Pool.Exec("BEGIN; SET LOCAL lock_timeout = '7s';\n" + script +
			"CREATE TABLE IF NOT EXISTS own AS SELECT current_setting('lock_timeout') AS timeout; COMMIT")
		if err != nil {
			t.Fatal(err)
		}
	}
	applied, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, inSchema(admin, "%24consumer%24%20%27%22%5C")))
	if applied != nil || err != nil {
		t.Errorf("after the script, applied %q: %v", applied, err)
	}
	if admin.IsEmpty("own WHERE timeout = '7s'") {
		t.Error("the script has changed a setting of its transaction")
	}
}

func testDroppedFunctions(t *testing.T, server *testsql.Server) {
	admin := server.Connect(t, server.TransportURL(t))
	routines := func() []string {
		return admin.Column(`SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = current_schema()::regnamespace
			UNION ALL SELECT pg_get_triggerdef(t.oid) FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
			WHERE relnamespace = current_schema()::regnamespace ORDER BY 1`)
	}
	before := routines()
	for _, name := range admin.Column("SELECT oid::regprocedure::text FROM pg_proc WHERE pronamespace = current_schema()::regnamespace") {
		admin.Exec("DROP FUNCTION " + name + " CASCADE")
	}
	applied, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, admin.URL))
	if after := routines(); err != nil || len(applied) != 1 || len(before) == 0 || !slices.Equal(after, before) {
		t.Errorf("applied %q, and has %d of %d functions and triggers: %v", applied, len(after), len(before), err)
	}
	admin.Exec("DROP TRIGGER consumer_jobs_notify ON consumer_jobs")
	admin.Exec("DROP TRIGGER consumer_jobs_notify ON consumer_job_requests")
	if applied, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, admin.URL)); err != nil || len(applied) > 0 {
		t.Errorf("after the advice for two-phase commit, it applied %q: %v", applied, err)
	}
}

func TestDeferringTheNotificationKeepsWhatAnOperatorHasSet(t *testing.T) {
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres)
	admin := server.Connect(t, server.TransportURL(t))
	admin.Exec("DROP TRIGGER consumer_jobs_notify ON consumer_job_requests")
	for change, want := range map[string]string{"ENABLE": "O", "DISABLE": "D", "ENABLE REPLICA": "R", "ENABLE ALWAYS": "A"} {
		admin.Exec("DROP TRIGGER consumer_jobs_notify ON consumer_jobs")
		admin.Exec("CREATE TRIGGER consumer_jobs_notify BEFORE INSERT ON consumer_jobs FOR EACH ROW EXECUTE FUNCTION consumer_jobs_notify()")
		admin.Exec("ALTER TABLE consumer_jobs " + change + " TRIGGER consumer_jobs_notify")
		admin.Exec("DELETE FROM consumer_transport_migrations WHERE name = '017_queues_notify'")
		_, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, admin.URL))
		modes := admin.Column(`SELECT tgenabled::text || tginitdeferred FROM pg_trigger
			WHERE tgname = 'consumer_jobs_notify' AND tgrelid IN ('consumer_jobs'::regclass, 'consumer_job_requests'::regclass)`)
		if err != nil || !slices.Equal(modes, []string{want + "true"}) {
			t.Errorf("after %s, the triggers have the modes and deferrals %q: %v", change, modes, err)
		}
	}
}

// A tool that empties all tables between tests also empties the list of migrations.
func TestAllMigrationsCanBeRepeated(t *testing.T) {
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres)
	admin := server.Connect(t, server.TransportURL(t))
	const listTriggers = `SELECT pg_get_triggerdef(t.oid) FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
		WHERE relnamespace = current_schema()::regnamespace ORDER BY 1`
	before := admin.Column(listTriggers)
	admin.Exec("TRUNCATE consumer_transport_migrations")
	applied, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, admin.URL))
	if after := admin.Column(listTriggers); err != nil || len(applied) == 0 || !slices.Equal(after, before) {
		t.Errorf("applied %q, and has the triggers %q: %v", applied, after, err)
	}
}

func testObstacles(t *testing.T, server *testsql.Server) {
	admin := server.Connect(t, server.TransportURL(t))
	limited, user := admin.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + admin.Name())
	db := testsql.OpenTables(t, limited.URL)
	applied, err := pgmigrate.Migrate(t.Context(), db)
	if err != nil || applied != nil || pgsql.Verify(t.Context(), db, pgsql.State) != nil {
		t.Fatalf("a user without CREATE applied %q: %v", applied, err)
	}
	admin.Exec("ALTER TABLE consumer_audit ENABLE ROW LEVEL SECURITY")
	wantSetupError(t, db, "row-level security can hide rows of")
	admin.Exec("REVOKE DELETE ON consumer_keys FROM " + user)
	wantSetupError(t, db, "run GRANT DELETE ON")
	admin.Exec("REVOKE SELECT ON consumer_transport_migrations FROM " + user)
	wantSetupError(t, db, "permission denied")
	admin.Exec("DELETE FROM consumer_transport_migrations WHERE name LIKE '002%'")
	wantSetupError(t, testsql.OpenTables(t, admin.URL), "lacks the migration 002_state_limits")
	admin.Exec("GRANT SELECT ON consumer_transport_migrations TO " + user)
	if db.Schema() != "" {
		_, err = pgmigrate.Migrate(t.Context(), db)
		if err == nil || !strings.Contains(err.Error(), "needs USAGE and CREATE on schema") {
			t.Errorf("a migration without CREATE returned %v", err)
		}
	}
}

func testHiddenVersion(t *testing.T, server *testsql.Server) {
	admin := server.Connect(t, server.TransportURL(t))
	worker, _ := admin.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + admin.Name())
	db := testsql.OpenTables(t, worker.URL)
	admin.Exec("ALTER TABLE consumer_transport_migrations ENABLE ROW LEVEL SECURITY")
	const want = "row-level security hides the rows of consumer_transport_migrations"
	wantSetupError(t, db, want)
	_, migrated := pgmigrate.Migrate(t.Context(), db)
	for _, err := range []error{migrated, pgsql.VerifyVersion(t.Context(), db, pgsql.State)} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v", err)
		}
	}
	admin.Exec("CREATE POLICY everybody ON consumer_transport_migrations USING (true)")
	if err := pgsql.Verify(t.Context(), db, pgsql.State); err != nil {
		t.Errorf("with a policy that shows the rows: %v", err)
	}
}

func testClosedSchema(t *testing.T, server *testsql.Server) {
	admin := server.Connect(t, server.TransportURL(t))
	worker, user := admin.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + admin.Name())
	admin.Exec("ALTER USER " + user + " SET search_path = public, " + admin.Name())
	admin.Exec("REVOKE USAGE ON SCHEMA " + admin.Name() + " FROM PUBLIC, " + user)
	withoutSchema, _, _ := strings.Cut(worker.URL, "?")
	db := testsql.OpenTables(t, withoutSchema)
	grant := "GRANT USAGE ON SCHEMA " + admin.Name() + " TO " + user
	wantSetupError(t, db, grant)
	_, migrated := pgmigrate.Migrate(t.Context(), db)
	for _, err := range []error{migrated, pgsql.Run(t.Context(), db, pgsql.Exec("SELECT FROM consumer_jobs"))} {
		if err == nil || !strings.Contains(err.Error(), "USAGE") {
			t.Errorf("got %v", err)
		}
	}
	admin.Exec(grant)
	if err := pgsql.Verify(t.Context(), db, pgsql.State); err != nil {
		t.Errorf("after the grant: %v", err)
	}
}

func testOnce(t *testing.T, server *testsql.Server) {
	db := testsql.OpenTables(t, server.Empty(t).URL)
	var prepared int
	err := pgsql.Run(t.Context(), db,
		pgsql.Statement{SQL: "SELECT 'once'", Once: true},
		pgsql.Exec("SELECT count(*) FROM pg_prepared_statements WHERE statement = $1", "SELECT 'once'").Into(&prepared))
	if err != nil || prepared != 0 {
		t.Errorf("it was prepared %d times: %v", prepared, err)
	}
}

func TestAnEmptyTransactionNeedsNoConnection(t *testing.T) {
	err := pgsql.Run(t.Context(), nil)
	if err != nil {
		t.Error(err)
	}
}

func testSessionDefaults(t *testing.T, server *testsql.Server) {
	admin := server.Empty(t)
	limited, user := admin.NewUser()
	admin.Exec("ALTER ROLE " + user + " SET default_transaction_isolation = serializable")
	admin.Exec("ALTER ROLE " + user + " SET synchronous_commit = off")
	db := testsql.OpenTables(t, limited.URL)
	const read = "SELECT current_setting('transaction_isolation') || ', ' || current_setting('synchronous_commit')"
	var plain, async string
	err := pgsql.Run(t.Context(), db, pgsql.Exec(read).Into(&plain))
	if err != nil {
		t.Fatal(err)
	}
	tx := pgsql.Begin(db)
	defer tx.Close()
	tx.CommitAsync()
	err = tx.Commit(t.Context(), pgsql.Exec(read).Into(&async))
	if err != nil || plain != "read committed, on" || async != "read committed, off" {
		t.Errorf("the settings are %q and %q: %v", plain, async, err)
	}
}

func TestAServerThatIsDownIsNoSetupError(t *testing.T) {
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres)
	db := server.Tables(t)
	server.Crash()
	err := pgsql.Verify(t.Context(), db, pgsql.State)
	if err == nil || setuperr.Is(err) {
		t.Errorf("got %v", err)
	}
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"", "plain 'é'", "\x00", "\xff", "\uFFFD", "\uFFFD\"quoted\""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		stored := pgsql.Text(s)
		if !utf8.ValidString(stored) || strings.Contains(stored, "\x00") || pgsql.FromText(stored) != s {
			t.Errorf("%q is stored as %q", s, stored)
		}
	})
}

func testComments(t *testing.T, server *testsql.Server) {
	admin := server.Connect(t, server.TransportURL(t))
	missing := admin.Column(`SELECT relname || '.' || coalesce(attname, '') FROM pg_class c
		CROSS JOIN LATERAL (SELECT attname, attnum FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped UNION ALL SELECT NULL, 0) a
		WHERE relnamespace = current_schema()::regnamespace AND relkind = 'r'
			AND NOT EXISTS (SELECT FROM pg_description WHERE objoid = c.oid AND objsubid = attnum)`)
	if len(missing) > 0 {
		t.Errorf("these have no comment: %v", missing)
	}
}
