package stores

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// grants are the permissions that the manual lists.
var grants = []string{
	"SELECT ON consumer_outbox", "DELETE ON consumer_outbox",
	"SELECT ON consumer_outbox_rejected", "INSERT ON consumer_outbox_rejected",
	"SELECT ON consumer_dead_letters", "INSERT ON consumer_dead_letters", "DELETE ON consumer_dead_letters",
}

func grantsWithout(grant string) []string {
	return slices.DeleteFunc(slices.Clone(grants), func(g string) bool { return g == grant })
}

// wantFindings runs doctor, expects the texts in its output and returns its exit code.
func wantFindings(l *e2e.Lab, texts ...string) int {
	l.T.Helper()
	code, out, _ := l.Run(e2e.Stock, "doctor", "-o", "json")
	for _, text := range texts {
		if !strings.Contains(out, text) {
			l.T.Errorf("doctor does not report %q: %s", text, out)
		}
	}
	return code
}

func durableRedis(t *testing.T) e2e.Broker {
	return e2e.NewPrivateRedis(t, "--appendonly", "yes", "--appendfsync", "always")
}

func testCannotDelete(t *testing.T, server *testsql.Server) {
	type obstacle struct{ statement, params, cause string }
	obstacles := map[string]obstacle{"no grant": {statement: "REVOKE DELETE ON consumer_outbox FROM $user", cause: "denied"}}
	if server.Kind.Dialect() == database.Postgres {
		const secure = "ALTER TABLE consumer_outbox ENABLE ROW LEVEL SECURITY;"
		obstacles["read-only"] = obstacle{statement: "ALTER ROLE $user SET default_transaction_read_only = on", cause: "read-only"}
		obstacles["no policy"] = obstacle{statement: secure, cause: "no policy allows SELECT"}
		obstacles["SELECT policy"] = obstacle{statement: secure + "CREATE POLICY p ON consumer_outbox FOR SELECT USING (true)", cause: "no policy allows DELETE"}
	} else {
		readOnly := map[testsql.Kind]string{testsql.MySQL: "transaction_read_only=1", testsql.MariaDB: "tx_read_only=1"}
		obstacles["read-only"] = obstacle{statement: "DO 0", params: readOnly[server.Kind], cause: "READ ONLY"}
		obstacles["no rollback"] = obstacle{statement: "ALTER TABLE consumer_outbox ENGINE = MyISAM", cause: "MyISAM"}
	}
	broker := durableRedis(t)
	for name, o := range obstacles {
		t.Run(name, func(t *testing.T) {
			db, to := server.Migrated(t), &target{}
			app, user := db.NewUser(grants...)
			app = server.Connect(t, app.URLWith(o.params))
			commit(t, db, job("1", ""))
			db.Exec(strings.ReplaceAll(o.statement, "$user", user))
			metrics := startRelay(t, app, to)
			to.awaitLog(t, o.cause)
			awaitSecondFailure(t, metrics)
			if code := wantFindings(newSQLLab(t, broker, app), o.cause); code == 0 || len(to.published()) > 0 || db.IsEmpty("consumer_outbox") {
				t.Errorf("doctor exits %d; published %d jobs", code, len(to.published()))
			}
		})
	}
	t.Run("while running", func(t *testing.T) { testDeleteRevoked(t, server) })
}

func testDeleteRevoked(t *testing.T, server *testsql.Server) {
	db, to := server.Migrated(t), &target{}
	app, user := db.NewUser(grants...)
	revoke, grant, cause := "REVOKE DELETE ON consumer_outbox FROM "+user, "GRANT DELETE ON consumer_outbox TO "+user, "denied"
	if db.Dialect == database.Postgres {
		revoke = "ALTER TABLE consumer_outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON consumer_outbox FOR SELECT USING (true)"
		grant, cause = "CREATE POLICY d ON consumer_outbox FOR DELETE USING (true)", "row-level security"
	}
	metrics := startRelay(t, app, to)
	commit(t, db, job("1", ""))
	awaitRelayed(t, db)
	db.Exec(revoke)
	commit(t, db, job("2", ""))
	to.awaitLog(t, cause)
	awaitSecondFailure(t, metrics)
	db.Exec(grant)
	awaitRelayed(t, db)
	if len(to.published()) != 2 {
		t.Errorf("published %q", to.awaitIDs(t, 0))
	}
}

func testCannotReject(t *testing.T, server *testsql.Server) {
	const missing = "INSERT ON consumer_outbox_rejected"
	db, to := server.Migrated(t), &target{}
	app, user := db.NewUser(grantsWithout(missing)...)
	commit(t, db, "{", job("1", ""))
	startRelay(t, app, to)
	to.awaitLog(t, "insert into consumer_outbox_rejected")
	commit(t, db, job("2", ""))
	to.awaitIDs(t, 2)
	db.Exec("GRANT " + missing + " TO " + user)
	awaitRelayed(t, db)
	if len(to.published()) != 2 || db.IsEmpty("consumer_outbox_rejected") {
		t.Errorf("published %q", to.awaitIDs(t, 0))
	}
}

func testDoctorPermissions(t *testing.T, server *testsql.Server) {
	db, broker := server.Migrated(t), durableRedis(t)
	store := func(db testsql.DB) {
		record := &core.DeadRecord{Job: &core.Job{ID: "1", Type: "t"}, At: time.Now()}
		testenv.Must(t, errors.Join(sqldead.New((*sqldb.DB)(db.DB), "play").Store(t.Context(), []*core.DeadRecord{record})...))
	}
	store(db)
	db.Exec(insert, "play", job("1", ""))
	for _, missing := range append(slices.Clone(grants), "") {
		app, _ := db.NewUser(grantsWithout(missing)...)
		l := newSQLLab(t, broker, app)
		l.Extend("dead_letter: {driver: sql, database: main}")
		if missing == "" {
			command(l, "doctor")
			store(app)
		} else if wantFindings(l, ": "+strings.Replace(missing, "ON", "on", 1)+": ") == 0 {
			t.Errorf("doctor exits 0 without %s", missing)
		}
		if missing == "DELETE ON consumer_dead_letters" {
			if code, _, stderr := l.Run(e2e.Stock, "dlq", "replay", "--process=play"); code == 0 || l.Contents("play").Waiting() > 0 {
				t.Errorf("replayed a dead letter that cannot be deleted: exit %d: %s", code, stderr)
			}
		}
	}
	ids := db.Column("SELECT id FROM consumer_dead_letters ORDER BY id")
	if !slices.Equal(ids, []string{"1", "2"}) || db.IsEmpty("consumer_outbox") || !db.IsEmpty("consumer_outbox_rejected") {
		t.Errorf("doctor changed data; dead letters: %q", ids)
	}
}

func testDoctorRisks(t *testing.T, server *testsql.Server) {
	if server.Kind != testsql.Postgres {
		t.Skip("only for PostgreSQL")
	}
	server.Empty(t).Exec("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0")
	db := server.Connect(t, "postgres://test@"+server.Addr()+"/latin?synchronous_commit=off")
	testenv.Must(t, db.Migrate(t.Context()))
	db.Exec("ALTER TABLE consumer_outbox SET UNLOGGED, ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON consumer_outbox USING (process = 'a')")
	app, _ := db.NewUser(grants...)
	wantFindings(newSQLLab(t, durableRedis(t), app), "is unlogged", "synchronous_commit is off", "encoding is not UTF8", "security limits DELETE")

	// Clients that agree on client_encoding still exchange the same bytes.
	commit(t, db, `{"jobType":"t","payload":`+awkwardPayload+"}", awkward)
	checkRelay(t, db, app, &target{})
	checkDeadLetters(t, db, app)
}
