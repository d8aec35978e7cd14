package postgres

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
)

func TestInvalidSettingsAreRefusedWithoutTheirPassword(t *testing.T) {
	t.Parallel()
	const invalid = "postgres://app:hunter2@localhost:port/shop"
	_, badURL := Open(invalid, Options{})
	_, shortLease := Open("postgres://localhost/shop", Options{Lease: time.Millisecond})
	_, noPool := NewFromPool(nil, Options{})
	_, noQueue := openURL(t, "postgres://localhost/shop", Options{}).OpenPublisher(t.Context(), core.Binding{})
	for _, err := range []error{badURL, shortLease, noPool, noQueue} {
		if !setuperr.Is(err) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want a setup error without the password", err)
		}
	}
	err := checkURL(invalid)
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("CheckURL returned %v", err)
	}
}

func TestATLSSectionLeavesNoPlainTextAlternative(t *testing.T) {
	t.Parallel()
	d := openURL(t, "postgres://first,second:6432/shop?sslmode=prefer", Options{TLS: &tls.Config{}})
	config := dbOf(d).Work.Pool().Config().ConnConfig
	var names []string
	for _, host := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		names = append(names, fmt.Sprint(host.TLSConfig.ServerName, " ", host.TLSConfig.InsecureSkipVerify))
	}
	if strings.Join(names, ", ") != "first false, second false" || dbOf(d).AllowsPlainText() {
		t.Errorf("the hosts are %q", names)
	}
}

func TestWhatOnlyAnOperatorCanFixIsASetupError(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		reader, _ := f.server.Connect(t, f.url).NewUser("SELECT ON consumer_jobs, consumer_transport_migrations")
		for want, d := range map[string]*Driver{
			"consumer db migrate":       openURL(t, f.server.Empty(t).URL, steady),
			"consumer_jobs":             openURL(t, reader.URL, steady),
			`"nobody" does not exist`:   openURL(t, strings.Replace(f.url, "test@", "nobody@", 1), steady),
			"turn on ssl at the server": f.open(Options{TLS: &tls.Config{}}),
		} {
			_, opening := d.OpenSource(t.Context(), f.binding, &worker{})
			publishing := errors.Join(openPort(t, d, f.binding).Publish(t.Context(), make([]core.Message, 1))...)
			for _, err := range []error{opening, publishing} {
				if !setuperr.Is(err) || errors.Is(err, core.ErrUnavailable) || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want a setup error with %q", err, want)
				}
			}
		}
	})
}

func TestAServerThatIsDownOrReadOnlyIsUnavailable(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		down := f.openProxied(steady)
		down.down()
		for want, d := range map[string]*Driver{
			"cannot be reached":      down.Driver,
			"connect to the primary": openURL(t, f.server.Connect(t, f.url).URLWith("default_transaction_read_only=on"), steady),
		} {
			_, err := d.OpenSource(t.Context(), f.binding, &worker{})
			if setuperr.Is(err) || !errors.Is(err, core.ErrUnavailable) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want ErrUnavailable with %q", err, want)
			}
		}
	})
}

func TestACountNamesTheLockThatBlocksIt(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		migration := f.begin()
		migration.exec(`LOCK TABLE {schema}.consumer_jobs`)
		_, err := d.Inspect(t.Context(), f.binding)
		if !errors.Is(err, core.ErrUnavailable) || !strings.Contains(err.Error(), "another session has locked the tables") {
			t.Errorf("got %v, want ErrUnavailable that names the lock", err)
		}
		migration.rollback()
		checkStats(t, d, f.binding, "0 ready, 0 delayed, 0 in flight, 0 dead")
	})
}

func TestAReadOnlyDatabaseCountsAsFull(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		for setting, want := range map[string]bool{"on": true, "off": false} {
			d := openURL(t, f.server.Connect(t, f.url).URLWith("default_transaction_read_only="+setting), steady)
			cause, err := d.Full(t.Context(), []core.Binding{f.binding})
			if err != nil || (cause != "") != want {
				t.Errorf("with read-only %s, Full = %q, %v", setting, cause, err)
			}
		}
	})
}

func TestOwnPoolsPrepareNothingBehindAPooler(t *testing.T) {
	onServers(t, []testsql.Kind{testsql.PgBouncer}, func(t *testing.T, f *fixture) {
		config, schema, err := pgxdb.PoolConfig(f.url)
		testenv.Must(t, err)
		config.MaxConns = pgxdb.DefaultPoolSize
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheStatement
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		testenv.Must(t, err)
		defer pool.Close()
		for range 3 { // each driver would prepare the same names in the pooler's sessions
			d, err := NewFromPool(pool, Options{Schema: schema, Lease: time.Hour})
			testenv.Must(t, err)
			closeAtEnd(t, d)
			f.insert("now()", "job")
			w := f.worker(d)
			w.apply(done(w.receive(1)...)...)
			testenv.Must(t, w.Close(t.Context()))
		}
	})
}

func TestAnExhaustedApplicationPoolStallsNoWorker(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		config, schema, err := pgxdb.PoolConfig(f.url)
		testenv.Must(t, err)
		config.MaxConns = 1
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		testenv.Must(t, err)
		defer pool.Close()
		d, err := NewFromPool(pool, Options{Schema: schema, Lease: time.Hour})
		testenv.Must(t, err)
		closeAtEnd(t, d)
		publishTo(t, d, f.binding, core.Message{Body: []byte("job")})
		if pool.Stat().AcquireCount() == 0 {
			t.Error("the publisher has not used the application's pool")
		}
		handler, err := pool.Acquire(t.Context())
		testenv.Must(t, err)
		defer handler.Release()
		w := f.worker(d)
		w.apply(done(w.receive(1)...)...)
		testenv.Must(t, broker.Run(t.Context(), d.StoreDB(), pgsql.Exec("SELECT 1")))
		testenv.Must(t, errors.Join(w.Close(t.Context()), d.Close(t.Context())))
		handler.Release()
		testenv.Must(t, pool.Ping(t.Context()))
		_, err = d.OpenSource(t.Context(), f.binding, &worker{})
		if err == nil || !errors.Is(groupOf(d).StartBackground(), core.ErrClosed) {
			t.Error("a closed driver has opened a source, or started its tasks")
		}
	})
}

func TestSlowStoreCallsDoNotStallRenewals(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(Options{Lease: time.Hour, Pool: 1})
		f.worker(d)
		store, err := d.StoreDB().Acquire(t.Context())
		testenv.Must(t, err)
		defer store.Release()
		f.exec(`UPDATE {schema}.consumer_leases SET expires_at = now() + interval '1 min'`)
		groupOf(d).Keeper.Hurry()
		await(t, "the lease is renewed", func() bool {
			return f.number(`SELECT count(*) FROM {schema}.consumer_leases WHERE expires_at > now() + interval '30 min'`) == 1
		})
	})
}

func TestManyQueuesShareAFewConnectionsAndOnePoll(t *testing.T) {
	onServers(t, []testsql.Kind{testsql.Postgres}, func(t *testing.T, f *fixture) {
		const queues, pool = 100, 3
		d := f.openProxied(Options{Lease: time.Hour, Pool: pool})
		var workers []*worker
		var names []string
		for i := range queues {
			f.binding.Queue = fmt.Sprint("idle", i)
			workers = append(workers, f.worker(d))
			names = append(names, f.binding.Queue)
		}
		received := make(chan int, queues)
		for i, w := range workers {
			go func() {
				deliveries, _ := w.Receive(t.Context(), 1)
				if len(deliveries) > 0 {
					received <- i
				}
			}()
		}
		for _, w := range workers {
			await(t, "the worker is idle", w.Idle.Load)
		}
		f.insert("now()", "job")
		await(t, "a worker has the job", func() bool { return len(received) > 0 })
		taker := <-received
		if taker != queues-1 || d.proxy.Connections() > pool+2 {
			t.Errorf("worker %d has the job, and %d connections were opened; want %d and at most %d", taker, d.proxy.Connections(), queues-1, pool+2)
		}
		pages := f.pagesRead(d.Driver, pgsql.Exec(consume.PollFromFront, []string{}, []string{}, names, names, 1000))
		if pages > queues+20 {
			t.Errorf("a poll of %d queues reads %d pages", queues, pages)
		}
	})
}
