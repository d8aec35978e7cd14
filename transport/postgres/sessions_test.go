package postgres

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// onDirectServers is for the tests that look at all sessions of a database.
func onDirectServers(t *testing.T, test func(*testing.T, *fixture)) {
	onOwnServers(t, directKinds, nil, func(t *testing.T, server *testsql.Server) { test(t, newFixture(t, server)) })
}

// vanishAt ends the network within the next message in one direction that has a text.
func (p proxied) vanishAt(direction testproxy.Direction, text string) {
	p.proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		if chunk.Direction == direction && bytes.Contains(chunk.Bytes, []byte(text)) {
			return testproxy.Vanish
		}
		return testproxy.Pass
	})
}

// inBackground runs a call that the test leaves hanging.
func inBackground(t *testing.T, call func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { call(t.Context()) })
	t.Cleanup(running.Wait)
}

func (f *fixture) countSessions(condition string) int64 {
	return f.number("SELECT count(*) FROM pg_stat_get_activity(NULL) WHERE " + condition)
}

// openSilent returns a driver whose Close does not wait for the network.
func (f *fixture) openSilent(url string, options Options) proxied {
	p := openProxied(f.t, f.server, url, options)
	f.t.Cleanup(func() {
		p.down()
		_ = p.Close(context.Background())
	})
	return p
}

func TestAClaimThatNobodyReadsLosesItsRows(t *testing.T) {
	testenv.Full(t)
	onDirectServers(t, func(t *testing.T, f *fixture) {
		frozen := f.openSilent(f.url, Options{Lease: 3 * time.Second})
		source, err := frozen.OpenSource(t.Context(), f.binding, &worker{})
		testenv.Must(t, err)
		t.Cleanup(func() {
			frozen.down()
			_ = source.Close(context.Background())
		})
		f.insert("now()", strings.Repeat("large ", 4<<20)) // It exceeds the buffers of the sockets.
		frozen.vanishAt(testproxy.ToClient, "large large")
		inBackground(t, func(ctx context.Context) { _, _ = source.Receive(ctx, 1) })
		await(t, "the server waits for the reader", func() bool { return f.countSessions("wait_event = 'ClientWrite'") == 1 })

		checkCrashes(t, f.worker(f.open(steady)).receive(1), 0)
	})
}

func TestARequestThatIsCutShortLosesItsLocks(t *testing.T) {
	onOwnServers(t, testsql.PostgresKinds, nil, func(t *testing.T, server *testsql.Server) {
		f := newFixture(t, server)
		lock := func(ctx context.Context, db pgsql.DB, name string) error {
			tx := pgsql.Begin(db)
			defer tx.Close()
			tx.AllowSilence(time.Second)
			return tx.Commit(ctx, pgsql.Exec("SELECT pg_advisory_xact_lock(7), $1::text", name), pgsql.Exec("SELECT 'never runs'"))
		}
		silent := f.openSilent(f.url, steady)
		testenv.Must(t, lock(t.Context(), dbOf(silent.Driver).Stores, "prepare"))
		silent.vanishAt(testproxy.ToServer, "the last request")
		inBackground(t, func(ctx context.Context) { _ = lock(ctx, dbOf(silent.Driver).Stores, "the last request") })
		await(t, "the network is gone", silent.proxy.HasVanished)
		await(t, "the session has the lock", func() bool {
			return f.number("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 7") == 1
		})

		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		testenv.Must(t, lock(ctx, dbOf(f.open(steady)).Stores, "another host"))
	})
}

func TestAReadThatIsCutShortLosesItsSnapshot(t *testing.T) {
	testenv.Full(t)
	onDirectServers(t, func(t *testing.T, f *fixture) {
		silent := f.openSilent(f.url, steady)
		silent.vanishAt(testproxy.ToServer, "the last request")
		inBackground(t, func(ctx context.Context) {
			_ = pgsql.Read(ctx, dbOf(silent.Driver).Work, pgsql.Exec("SELECT $1::text AS cut_short", "the last request"))
		})
		const holdsSnapshot = "pid <> pg_backend_pid() AND query LIKE '%AS cut_short' AND backend_xmin IS NOT NULL"
		await(t, "the network is gone", silent.proxy.HasVanished)
		await(t, "the session holds a snapshot", func() bool { return f.countSessions(holdsSnapshot) == 1 })
		await(t, "it is ended", func() bool { return f.countSessions(holdsSnapshot) == 0 })
	})
}

func TestDoctorNamesASilentSessionOfAnotherUser(t *testing.T) {
	onDirectServers(t, func(t *testing.T, f *fixture) {
		admin := f.server.Connect(t, f.url)
		all := "SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + admin.Name()
		theirs, user := admin.NewUser(all)
		ours, _ := admin.NewUser(all)
		d := openURL(t, ours.URL, steady)
		checkLines(t, f.diagnose(d), "no session waits for a silent host")

		silent := f.openSilent(theirs.URL, steady)
		silent.vanishAt(testproxy.ToServer, "the last request")
		inBackground(t, func(ctx context.Context) {
			tx := pgsql.Begin(dbOf(silent.Driver).Stores)
			defer tx.Close()
			tx.AllowSilence(time.Second)
			_ = tx.Commit(ctx, pgsql.Exec("SELECT $1::text", "the last request"))
		})
		await(t, "doctor names it", func() bool {
			return strings.Contains(f.diagnose(d), "(user "+user+", application consumer) waits for a host that does not answer")
		})
		testenv.Must(t, pgsql.EndSilentSessions(t.Context(), dbOf(d).Work))
	})
}

func TestAnApplicationsSessionIsNeverEnded(t *testing.T) {
	onDirectServers(t, func(t *testing.T, f *fixture) {
		application := f.begin()
		application.exec("SELECT pg_advisory_xact_lock_shared(x'636f0001'::int, 7), pg_advisory_xact_lock_shared(x'636f0000'::int, 7)")
		application.exec("SELECT pg_sleep(0.3)")
		slow := pgsql.Begin(f.db)
		defer slow.Close()
		testenv.Must(t, slow.Send(t.Context(), pgsql.Exec("SELECT pg_sleep(0.5)")))
		sessions, err := pgsql.SilentSessions(t.Context(), f.db)
		testenv.Must(t, err)
		if len(sessions) > 0 {
			t.Errorf("these count as silent: %+v", sessions)
		}
		application.commit()
	})
}

func TestAListenerThatReadsNothingIsEnded(t *testing.T) {
	testenv.Full(t)
	onDirectServers(t, func(t *testing.T, f *fixture) {
		frozen := f.openSilent(f.url, steady)
		started := make(chan struct{})
		inBackground(t, func(ctx context.Context) {
			_ = dbOf(frozen.Driver).Work.Listen(ctx, "flood", func() { close(started) }, func(string, bool) {})
		})
		await(t, "it listens", isClosed(started))
		frozen.proxy.Vanish()
		f.exec("SELECT count(pg_notify('flood', n || repeat('x', 7000))) FROM generate_series(1, 3000) n")
		await(t, "it holds a snapshot", func() bool { return f.countSessions("wait_event = 'ClientWrite' AND backend_xmin IS NOT NULL") == 1 })

		// The polls of this test count as use of a pool.
		await(t, "it is ended", func() bool { return f.countSessions("wait_event = 'ClientWrite'") == 0 })
	})
}

// limitedUser returns the URL of a user who may open some connections.
func (f *fixture) limitedUser(connections int) (url, name string) {
	admin := f.server.Connect(f.t, f.url)
	limited, name := admin.NewUser("SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA " + admin.Name())
	limited.Pool.SetMaxIdleConns(0)
	admin.Exec(fmt.Sprintf("ALTER ROLE %s CONNECTION LIMIT %d", name, connections))
	return limited.URL, name
}

// keepBusy runs slow statements of jobs and stores at once.
func keepBusy(t *testing.T, d *Driver) {
	var calls sync.WaitGroup
	for i := range 24 {
		db := []pgsql.DB{dbOf(d).Work, dbOf(d).Stores}[i%2]
		calls.Go(func() {
			err := broker.Run(t.Context(), db, pgsql.Exec("SELECT pg_sleep(0.05)"))
			if err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

func TestAHostWorksWithTheConnectionsThatItGets(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		for _, limit := range []int{1, 3} {
			url, _ := f.limitedUser(limit)
			d := openURL(t, url, steady)
			w := f.worker(d)
			keepBusy(t, d)
			f.insert("now()", "job")
			w.apply(done(w.receive(1)...)...)
			checkLines(t, f.diagnose(d), fmt.Sprintf("allows %d connections", limit))
			testenv.Must(t, w.Close(t.Context()))
		}
	})
}

func TestAHostTakesAQuarterOfALowLimit(t *testing.T) {
	testenv.Full(t)
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		for limit, share := range map[int]int64{6: 2, 10: 2, 20: 5} {
			url, user := f.limitedUser(limit)
			d := openURL(t, url, steady)
			testenv.Must(t, broker.Run(t.Context(), dbOf(d).Work, pgsql.Exec("SELECT 1"))) // The first connection reads the limit.
			f.worker(d)
			keepBusy(t, d)
			if n := f.number("SELECT count(*) FROM pg_stat_activity WHERE usename = $1", user); n > share {
				t.Errorf("a host has %d of %d connections, want at most %d", n, limit, share)
			}
			checkLines(t, f.diagnose(d), fmt.Sprintf("a host takes up to %d", share))
		}
	})
}

func TestAPoolSizeThatIsSetIgnoresTheLimit(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		url, _ := f.limitedUser(20)
		options := steady
		options.Pool = pgxdb.DefaultPoolSize
		d := openURL(t, url, options)
		testenv.Must(t, broker.Run(t.Context(), dbOf(d).Work, pgsql.Exec("SELECT 1")))
		checkLines(t, f.diagnose(d), "a host takes up to 8")
	})
}

func TestAHostStaysWithinItsBudgetAndGivesConnectionsBack(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		url, user := f.limitedUser(40)
		sessions := func() int64 { return f.number("SELECT count(*) FROM pg_stat_activity WHERE usename = $1", user) }
		d := openURL(t, url, steady)
		f.worker(d)
		await(t, "a busy host has at least 7 connections", func() bool {
			keepBusy(t, d)
			return sessions() >= 7
		})
		if n := sessions(); n > 8 {
			t.Errorf("a busy host has %d connections, want at most 8", n)
		}
		checkLines(t, f.diagnose(d), "allows 40 connections")
		testenv.Full(t)
		await(t, "an idle host has at most 3", func() bool { return sessions() <= 3 })
	})
}

func TestAFailoverEndsTheCallsThatHang(t *testing.T) {
	testenv.Full(t)
	onOwnServers(t, []testsql.Kind{testsql.Postgres}, nil, func(t *testing.T, primary *testsql.Server) {
		f := newFixture(t, primary)
		standby := primary.StartStandby(t)
		url := strings.Replace(f.url, primary.Addr(), primary.Addr()+","+standby.Addr(), 1)
		d := openURL(t, url, Options{Lease: time.Minute})
		w := f.worker(d)
		f.insert("now()", "running")
		running := w.receive(1)
		testenv.Must(t, broker.Run(t.Context(), dbOf(d).Work, pgsql.Exec("SELECT pg_logical_emit_message(true, 'test', '')"))) // The claim is on the standby too.
		primary.Pause()
		defer primary.Resume()
		hanging := make(chan error)
		go func() { hanging <- broker.Run(t.Context(), dbOf(d).Stores, pgsql.Exec("SELECT 1")) }()
		testenv.Must(t, standby.Promote(t.Context()))

		select {
		case <-hanging:
		case <-time.After(broker.CommandTimeout / 2):
			t.Fatal("a call still waits for the old primary")
		}
		// A command that starts now has the time of one call of a store.
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		port, err := openURL(t, url, steady).OpenPublisher(ctx, f.binding)
		testenv.Must(t, err)
		if errs := port.Publish(ctx, []core.Message{{Body: []byte("new")}}); errs != nil {
			t.Fatal(errs)
		}
		dbOf(d).Work.Pool().Reset() // The pool replaces every connection after an hour.
		testenv.Must(t, broker.Run(t.Context(), dbOf(d).Leases, pgsql.Exec("SELECT 1")))
		w.apply(done(running...)...)
	})
}

func TestPartitionedJobsAreRefused(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.exec("ALTER TABLE {schema}.consumer_jobs RENAME TO plain")
		f.exec("CREATE TABLE {schema}.consumer_jobs (LIKE {schema}.plain) PARTITION BY LIST (queue)")
		_, err := f.open(steady).OpenSource(t.Context(), f.binding, &worker{})
		if !setuperr.Is(err) || !strings.Contains(err.Error(), "consumer_jobs is partitioned") {
			t.Errorf("got %v", err)
		}
	})
}
