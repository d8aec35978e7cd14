package stores

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/mysql"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

const (
	awkward        = `😀 é 表 \ ' ?`
	awkwardPayload = `{"text":"😀 é 表 \\ ' ?"}`
	// slowBroker exceeds the timeouts in nonDefaultSettings.
	slowBroker = 1300 * time.Millisecond
)

// nonDefaultSettings returns groups of session defaults, joined by &.
func nonDefaultSettings(kind testsql.Kind) map[string]string {
	if kind.Dialect() == database.Postgres {
		return map[string]string{
			"commits":     "synchronous_commit=off",
			"isolation":   "default_transaction_isolation=serializable&default_transaction_deferrable=on",
			"replication": "session_replication_role=replica",
			"latin1":      "client_encoding=LATIN1",
			"sjis":        "client_encoding=SJIS",
			"strictness":  "standard_conforming_strings=off&row_security=off&array_nulls=off&transform_null_equals=on",
			"formats":     "timezone='Pacific/Chatham'&datestyle=German&extra_float_digits=-15&bytea_output=escape",
			"timeouts":    "idle_in_transaction_session_timeout=1000&statement_timeout=1000&lock_timeout=1000",
		}
	}
	settings := map[string]string{
		"autocommit":   "autocommit=0",
		"chain":        "completion_type=1",
		"release":      "completion_type=2",
		"dirty reads":  "transaction_isolation='READ-UNCOMMITTED'",
		"serializable": "transaction_isolation='SERIALIZABLE'&autocommit=0",
		"replication":  "binlog_format='STATEMENT'&auto_increment_increment=7",
		"utf8mb3":      "charset=utf8&sql_mode=''",
		"latin1":       "charset=latin1&interpolateParams=true&sql_mode='NO_BACKSLASH_ESCAPES'",
		"strictness":   "sql_mode='ANSI,TRADITIONAL'&sql_require_primary_key=1&default_storage_engine=MyISAM",
		"safe updates": "sql_safe_updates=1&sql_select_limit=0&max_join_size=1",
		"formats":      "time_zone='-11:00'&parseTime=true&clientFoundRows=true&character_set_results=NULL",
		"timeouts":     "wait_timeout=1&max_execution_time=1000&innodb_lock_wait_timeout=1",
	}
	if kind == testsql.MariaDB {
		settings["strictness"] = "sql_mode='ORACLE,EMPTY_STRING_IS_NULL'&default_storage_engine=MyISAM"
		settings["timeouts"] = "wait_timeout=1&max_statement_time=1&idle_transaction_timeout=1&idle_write_transaction_timeout=1"
		for name, text := range settings {
			settings[name] = strings.ReplaceAll(text, "transaction_isolation", "tx_isolation")
		}
	}
	return settings
}

// withSettings returns an application's pool whose sessions start with the given settings.
func withSettings(t *testing.T, server *testsql.Server, db testsql.DB, settings string) testsql.DB {
	if db.Dialect == database.MySQL {
		app := server.Connect(t, db.URLWith(settings))
		app.DB = mysql.New(app.Pool)
		return app
	}
	app, user := db.NewUser()
	db.Exec("ALTER ROLE " + user + " SUPERUSER")
	for setting := range strings.SplitSeq(settings, "&") {
		db.Exec("ALTER ROLE " + user + " SET " + setting)
	}
	app.DB = postgres.New(app.Pool)
	return app
}

func testSettings(t *testing.T, server *testsql.Server) {
	for name, settings := range nonDefaultSettings(server.Kind) {
		t.Run(name, func(t *testing.T) {
			db, to := server.Empty(t), &target{}
			app := withSettings(t, server, db, settings)
			testenv.Must(t, app.Migrate(t.Context()))
			if versions := db.Column("SELECT version FROM consumer_migrations"); len(versions) != 2 {
				t.Errorf("committed versions: %v", versions)
			}
			producer := withSettings(t, server, db, settings)
			if name == "timeouts" {
				producer = db // the test's own statements must not time out on a loaded machine
				to.refuse = func(*core.Job) error { time.Sleep(slowBroker); return nil }
			}
			commit(t, producer, `{"jobType":"t","payload":`+awkwardPayload+"}", awkward)
			checkRelay(t, db, app, to)
			checkDeadLetters(t, db, app)
		})
	}
}

// checkRelay expects one valid and one invalid row. It relays through app and observes through db.
func checkRelay(t *testing.T, db, app testsql.DB, to *target) {
	open, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	defer open.Rollback()
	_, err = open.Exec(db.Dialect.Bind(insert), "a", job("uncommitted", ""))
	testenv.Must(t, err)
	startRelay(t, app, to)
	awaitRelayed(t, db)
	if jobs := to.published(); len(jobs) != 1 || string(jobs[0].Job.Payload) != awkwardPayload {
		t.Errorf("published %+v", jobs)
	}
	if got := db.Column("SELECT job FROM consumer_outbox_rejected"); !slices.Equal(got, []string{awkward}) {
		t.Errorf("rejected %q", got)
	}
	db.Exec(insert, "a", "{") // a relay that kept a snapshot would not see it
	awaitRelayed(t, db)
}

func checkDeadLetters(t *testing.T, db, app testsql.DB) {
	store := sqldead.New((*sqldb.DB)(app.DB), "p")
	record := &core.DeadRecord{Job: &core.Job{ID: awkward, Type: "t", Payload: []byte(awkwardPayload)}, Error: awkward, At: time.Now()}
	testenv.Must(t, errors.Join(store.Store(t.Context(), []*core.DeadRecord{record})...))
	if got := db.Column("SELECT record FROM consumer_dead_letters"); !slices.Equal(got, []string{string(deadletter.Append(nil, record))}) {
		t.Errorf("committed dead letters: %q", got)
	}
	purged, err := deadops.Purge(t.Context(), store, deadletter.Filter{ID: awkward, Error: awkward}, deadops.PurgeOptions{})
	if err != nil || purged != 1 || !db.IsEmpty("consumer_dead_letters") {
		t.Errorf("purged %d: %v", purged, err)
	}
}

func testSessionIsRestored(t *testing.T, server *testsql.Server) {
	settings := "synchronous_commit=off&client_encoding=LATIN1&statement_timeout='1h'"
	query := "SELECT concat_ws(' ', current_setting('synchronous_commit'), pg_client_encoding(), current_setting('statement_timeout'))"
	want := "on UTF8 1min"
	if server.Kind.Dialect() == database.MySQL {
		settings, want = "autocommit=0&charset=latin1&sql_mode=ANSI&wait_timeout=999&sql_select_limit=5", "utf8mb4 utf8mb4_bin 60"
		// Reading a table leaves a transaction open on the pooled connection.
		query = `SELECT concat_ws(' ', @@character_set_results, @@collation_connection, @@wait_timeout, @@character_set_client,
			@@sql_mode, @@autocommit, @@sql_select_limit, connection_id(), count(*)) FROM consumer_outbox`
	}
	app := withSettings(t, server, server.Migrated(t), settings)
	app.Pool.SetMaxOpenConns(1)
	before, inside := app.Column(query), ""
	testenv.Must(t, (*sqldb.DB)(app.DB).Write(t.Context(), func(tx *sqldb.Tx) error { return tx.Get(t.Context(), &inside, query) }))
	if after := app.Column(query); !slices.Equal(before, after) || !strings.HasPrefix(inside, want) {
		t.Errorf("before %q, inside %q, after %q", before, inside, after)
	}
}

func testOpenTransactionIsNotCommitted(t *testing.T, server *testsql.Server) {
	for _, connections := range []int{1, 4} {
		db := server.Migrated(t)
		app := server.Connect(t, db.URL)
		app.Pool.SetMaxOpenConns(connections)
		const insert = "INSERT INTO consumer_outbox (process, job) VALUES ('%s', '{}')"
		conn, err := app.Pool.Conn(t.Context())
		testenv.Must(t, err)
		for _, statement := range []string{"BEGIN", fmt.Sprintf(insert, "abandoned")} {
			_, err = conn.ExecContext(t.Context(), statement)
			testenv.Must(t, err)
		}
		testenv.Must(t, conn.Close())

		testenv.Must(t, (*sqldb.DB)(app.DB).Write(t.Context(), func(tx *sqldb.Tx) error { return tx.Exec(t.Context(), fmt.Sprintf(insert, "own")) }))
		committed := db.Column("SELECT process FROM consumer_outbox")
		if !slices.Equal(committed, []string{"own"}) {
			t.Errorf("with %d connections, %q is committed", connections, committed)
		}
		if server.Kind.Dialect() != database.MySQL || connections == 1 {
			continue
		}
		// The pool hands out its latest connection first, so the query gets the application's.
		latest, err := app.Pool.Conn(t.Context())
		testenv.Must(t, err)
		t.Cleanup(func() { latest.Close() })
		if app.IsEmpty("consumer_outbox WHERE process = 'abandoned'") {
			t.Error("the application's transaction has ended although the pool had room")
		}
	}
}

// A setting that cannot be restored closes the connection without an error.
func testConnectionIsReused(t *testing.T, server *testsql.Server) {
	if server.Kind.Dialect() != database.MySQL {
		t.Skip("only MySQL restores settings")
	}
	db, all := server.Migrated(t), nonDefaultSettings(server.Kind)
	delete(all, "timeouts") // the server would close the idle connection
	all["defaults"] = ""
	for name, settings := range all {
		app := withSettings(t, server, db, settings)
		var ids [2]int64
		for i := range ids {
			testenv.Must(t, (*sqldb.DB)(app.DB).Write(t.Context(), func(tx *sqldb.Tx) error { return tx.Get(t.Context(), &ids[i], "SELECT connection_id()") }))
		}
		if ids[0] != ids[1] {
			t.Errorf("%s: each transaction opens a connection", name)
		}
	}
}

// testSharedPooler uses several pools with pgx's default mode, which names its statements.
func testSharedPooler(t *testing.T, server *testsql.Server) {
	if server.Kind != testsql.PgBouncer {
		t.Skip("only for PgBouncer")
	}
	db, to := server.Empty(t), &target{}
	for range 5 {
		pool, err := sql.Open("pgx", db.URL)
		testenv.Must(t, err)
		t.Cleanup(func() { pool.Close() })
		app := testsql.DB{DB: postgres.New(pool)}
		testenv.Must(t, app.Migrate(t.Context()))
		checkDeadLetters(t, db, app)
		startRelay(t, app, to)
	}
	for i := range 200 {
		commit(t, db, job(fmt.Sprint(i), ""))
	}
	awaitRelayed(t, db)
	if len(to.published()) != 200 || !db.IsEmpty("pg_prepared_statements") {
		t.Errorf("published %d of 200 jobs; statements: %q", len(to.published()), db.Column("SELECT statement FROM pg_prepared_statements"))
	}
}

func testGlobalDefaults(t *testing.T, server *testsql.Server) {
	db := server.Empty(t)
	admin := server.Connect(t, db.URLWith("autocommit=1"))
	admin.Exec("SET GLOBAL autocommit = 0, GLOBAL max_allowed_packet = 1048576, GLOBAL innodb_flush_log_at_trx_commit = 2")
	defer admin.Exec("SET GLOBAL autocommit = 1, GLOBAL max_allowed_packet = DEFAULT, GLOBAL innodb_flush_log_at_trx_commit = 1")
	l := newSQLLab(t, e2e.NewPrivateRedis(t), db)
	l.Extend("dead_letter: {driver: sql, database: main}")
	command(l, "db", "migrate")
	host := l.Start(e2e.Worker, nil, "run", "--all")
	ids := []string{"a", "b", "c", "d", "e"}
	for _, id := range ids {
		admin.Exec(insert, "play", e2e.Envelope(id, "play.job", `{"do":["FAIL"],"filler":"`+strings.Repeat("x", 300_000)+`"}`))
	}
	awaitDead(t, admin, ids)
	host.Stop(time.Minute)
	wantFindings(l, "innodb_flush_log_at_trx_commit", "max_allowed_packet")
}

// testSwitchover moves an address to a new primary while connections to the old one stay open.
func testSwitchover(t *testing.T, server *testsql.Server) {
	old, next := server.Migrated(t), testsql.Start(t, testsql.MariaDB)
	next.Empty(t).Exec("CREATE DATABASE IF NOT EXISTS " + old.Name())
	primary := next.Connect(t, strings.Replace(old.URL, server.Addr(), next.Addr(), 1))
	testenv.Must(t, primary.Migrate(t.Context()))
	proxy, to := testproxy.Start(t, server.Addr()), &target{}
	url := strings.Replace(old.URL, server.Addr(), proxy.Addr(), 1)
	idle := server.Connect(t, url)
	checkDeadLetters(t, old, idle)
	startRelay(t, server.Connect(t, url), to)
	commit(t, old, job("before", ""))
	awaitRelayed(t, old)

	old.Exec("SET GLOBAL read_only = 1")
	defer old.Exec("SET GLOBAL read_only = 0")
	to.awaitLog(t, "read_only is on")
	commit(t, primary, job("after", ""))
	commit(t, old, job("after", "")) // as replication would
	proxy.Redirect(next.Addr())
	awaitRelayed(t, primary)
	if !slices.Equal(to.awaitIDs(t, 2), []string{"before", "after"}) {
		t.Errorf("published %q", to.awaitIDs(t, 2))
	}
	checkDeadLetters(t, primary, idle)
}
