package pgsql_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestSessions(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		for name, test := range map[string]func(*testing.T, *testsql.Server){
			"a batch commits whole or not at all":  testWholeBatch,
			"settings reach no other client":       testSettingsStayOurs,
			"a call has few statements":            testStatementCount,
			"a carrier applies the settings":       testCarrier,
			"new statements share a round trip":    testPreparing,
			"a timeout leaves the connection open": testLateReply,
		} {
			t.Run(name, func(t *testing.T) { test(t, server) })
		}
	})
}

func testWholeBatch(t *testing.T, server *testsql.Server) {
	admin := server.Empty(t)
	admin.Exec("CREATE TABLE numbers (n int CHECK (n > 0) UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	db := testsql.OpenTables(t, admin.URL)
	const insert = "INSERT INTO {schema}.numbers VALUES ($1)"
	for failure, second := range map[string]int{"a statement": 0, "the commit": 1} {
		err := pgsql.Run(t.Context(), db, pgsql.Exec(insert, 1), pgsql.Exec(insert, second))
		if !pgsql.IsRefusal(err) || !admin.IsEmpty("numbers") {
			t.Errorf("after a failure of %s, got %v and the rows %v", failure, err, admin.Column("SELECT n FROM numbers"))
		}
	}
}

func testSettingsStayOurs(t *testing.T, server *testsql.Server) {
	admin := server.Empty(t)
	config, schema, err := pgxdb.PoolConfig(admin.URL)
	testenv.Must(t, err)
	config.MaxConns = 1
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	testenv.Must(t, err)
	defer pool.Close()
	const read = "SELECT current_setting('enable_seqscan') || ' ' || current_setting('lock_timeout')"
	for name, db := range map[string]pgsql.DB{"own": testsql.OpenTables(t, admin.URL), "lent": pgxdb.New(pool, schema)} {
		var got [4]string
		testenv.Must(t, pgsql.Run(t.Context(), db, pgsql.LimitLockWait(time.Second), pgsql.Exec(read).Into(&got[0])))
		testenv.Must(t, pgsql.RunAlone(t.Context(), db, pgsql.Exec(read).Into(&got[1])))
		testenv.Must(t, pgsql.Read(t.Context(), db, pgsql.Exec(read).Into(&got[2])))
		testenv.Must(t, pool.QueryRow(t.Context(), read, pgx.QueryExecModeExec).Scan(&got[3]))
		if want := [4]string{"off 1s", "on 0", "off 0", "on 0"}; got != want {
			t.Errorf("%s pool: Run, RunAlone, Read and the application have %q, want %q", name, got, want)
		}
	}
}

func openProxied(t *testing.T, server *testsql.Server) (*pgxdb.DB, *testproxy.Proxy) {
	proxy := testproxy.Start(t, server.Addr())
	return testsql.OpenTables(t, strings.Replace(server.Empty(t).URL, server.Addr(), proxy.Addr(), 1)), proxy
}

// countSent counts a message of the protocol in the requests that have a text.
func countSent(proxy *testproxy.Proxy, message, text string) *atomic.Int64 {
	var n atomic.Int64
	proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		if chunk.Direction == testproxy.ToServer && bytes.Contains(chunk.Bytes, []byte(text)) {
			n.Add(int64(bytes.Count(chunk.Bytes, []byte(message))))
		}
		return testproxy.Pass
	})
	return &n
}

func testStatementCount(t *testing.T, server *testsql.Server) {
	db, proxy := openProxied(t, server)
	executed := countSent(proxy, "E\x00\x00\x00\x09", "counted")
	query := pgsql.Exec("SELECT $1::text", "counted")
	testenv.Must(t, pgsql.Read(t.Context(), db, query))
	ofRead := executed.Swap(0)
	testenv.Must(t, pgsql.Run(t.Context(), db, pgsql.LimitLockWait(time.Second), query))
	want := [2]int64{1, 2}
	if server.Kind == testsql.PgBouncer {
		want = [2]int64{4, 4}
	}
	if got := [2]int64{ofRead, executed.Load()}; got != want {
		t.Errorf("Read and Run have %v statements, want %v", got, want)
	}
}

func testCarrier(t *testing.T, server *testsql.Server) {
	db, proxy := openProxied(t, server)
	executed := countSent(proxy, "E\x00\x00\x00\x09", "counted")
	const settings = `current_setting('lock_timeout') || ' ' || current_setting('synchronous_commit') || ' ' ||
		(SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory' AND objid <> 0)`
	var during, after string
	tx := pgsql.Begin(db)
	defer tx.Close()
	tx.CommitAsync()
	carrier := pgsql.NewCarrier("SELECT "+settings+", $1::text WHERE {settings}", 1)
	testenv.Must(t, tx.Commit(t.Context(), pgsql.LimitLockWait(time.Second), carrier.Exec("counted").Into(&during, nil)))
	tx.Close()
	want := int64(1)
	if server.Kind == testsql.PgBouncer {
		want = 4
	}
	if during != "1s off 1" || executed.Load() != want {
		t.Errorf("got the lock timeout, durability and marks %q in %d statements, want %d", during, executed.Load(), want)
	}
	testenv.Must(t, pgsql.RunBare(t.Context(), db, pgsql.Exec("SELECT "+settings).Into(&after)))
	if after != "0 on 0" {
		t.Errorf("the session is left with %q", after)
	}
}

func testPreparing(t *testing.T, server *testsql.Server) {
	db, proxy := openProxied(t, server)
	conn, err := db.Acquire(t.Context())
	testenv.Must(t, err)
	defer conn.Release()
	var batch []pgsql.Statement
	for i := range 5 {
		batch = append(batch, pgsql.Exec(fmt.Sprint("SELECT $1::text AS counted", i), "counted"))
	}
	roundTrips := countSent(proxy, "S\x00\x00\x00\x04", "counted")
	for range len(batch) + 1 {
		testenv.Must(t, conn.Send(t.Context(), batch))
		if n := roundTrips.Swap(0); n < 1 || n > 2 {
			t.Errorf("a batch takes %d round trips", n)
		}
	}
	parsed := countSent(proxy, "SELECT", "counted")
	testenv.Must(t, conn.Send(t.Context(), batch))
	if server.Kind != testsql.PgBouncer && parsed.Load() > 0 {
		t.Errorf("%d statements are still not prepared", parsed.Load())
	}
}

func testLateReply(t *testing.T, server *testsql.Server) {
	if server.Kind == testsql.PgBouncer {
		t.Skip("the pooler keeps the server's connection")
	}
	db, proxy := openProxied(t, server)
	var value string
	query := []pgsql.Statement{pgsql.Exec("SELECT 'reply'").Into(&value)}
	conn, err := db.Acquire(t.Context())
	testenv.Must(t, err)
	testenv.Must(t, conn.Send(t.Context(), query))
	value = "untouched"
	proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	err = conn.Send(ctx, query)
	conn.Release()
	proxy.Resume(testproxy.ToClient)
	for db.Pool().Stat().AcquiredConns() > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	if !errors.Is(err, context.DeadlineExceeded) || value != "untouched" {
		t.Errorf("the caller has got %v and %q", err, value)
	}
	testenv.Must(t, pgsql.Read(t.Context(), db, query...))
	stat := db.Pool().Stat()
	if value != "reply" || stat.NewConnsCount() != int64(stat.TotalConns()) {
		t.Errorf("got %q, and %d of %d connections are left", value, stat.TotalConns(), stat.NewConnsCount())
	}
}
