package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/mysql"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/metrics"
	"github.com/goconsumer/consumer/transport/all"
)

const createOrders = "CREATE TABLE orders (id varchar(40))"

// placeOrder inserts an order and publishes a job with the same id in one transaction.
func placeOrder(ctx context.Context, db testsql.DB, client *consumer.Client, id string, commit bool, options ...consumer.PublishOption) error {
	tx, err := db.Pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	outboxTx := database.NewTx(db.Dialect, tx)
	if db.Dialect == database.MySQL {
		outboxTx = mysql.Tx(tx)
	}
	_, err = tx.Exec(db.Dialect.Bind("INSERT INTO orders VALUES (?)"), id)
	if err == nil {
		_, err = client.WithTx(outboxTx).Publish(ctx, "play", "play.job", nil, append(options, consumer.ID(id))...)
	}
	if err != nil || !commit {
		return err
	}
	return tx.Commit()
}

func testGoAPI(t *testing.T, server *testsql.Server) {
	db, ctx := server.Migrated(t), t.Context()
	db.Exec(createOrders)
	l := e2e.NewRedisPlay(t, "1")
	worker, err := consumer.LoadWorker(l.ConfigFile, all.Transports(), consumer.WithLogger(slog.New(slog.DiscardHandler)),
		consumer.WithOutbox(db.DB), consumer.WithSQLDeadLetters(db.DB), consumer.WithMemoryState())
	testenv.Must(t, err)
	consumer.Handle(worker, "play.job", func(context.Context, struct{}) error { return core.Fail(errors.New("declined")) })
	for _, id := range []string{"rolled back", "committed", "duplicate"} {
		testenv.Must(t, placeOrder(ctx, db, worker.Client(), id, id != "rolled back", consumer.Unique("k", time.Hour)))
	}
	want := []string{"committed"}
	if db.Dialect == database.Postgres {
		conn, err := pgx.Connect(ctx, db.URL)
		testenv.Must(t, err)
		defer conn.Close(ctx)
		testenv.Must(t, pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			id, err := worker.Client().WithTx(postgres.PgxTx(tx)).Publish(ctx, "play", "play.job", nil)
			want = append(want, id)
			return err
		}))
	}
	done := make(chan error)
	go func() { done <- worker.Run(ctx) }()
	t.Cleanup(func() { testenv.Must(t, <-done) })
	awaitRelayed(t, db)
	l.AwaitEmpty("play", time.Minute)
	e2e.SameIDs(t, "dead letters", db.Column("SELECT DISTINCT job_id FROM consumer_dead_letters"), want)
}

func TestCommittedJobsSurviveKillsAndADatabaseCrash(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		t.Run("postgres", func(t *testing.T) { testKills(t, b, testsql.Start(t, testsql.Postgres)) })
	})
	t.Run("mariadb", func(t *testing.T) { testKills(t, e2e.NewPrivateRedis(t), testsql.Start(t, testsql.MariaDB)) })
}

func testKills(t *testing.T, b e2e.Broker, server *testsql.Server) {
	testserver.AdmitHeavy(t)
	total, db := e2e.Sized(2000, 20_000), server.Migrated(t)
	db.Exec(createOrders)
	l := newSQLLab(t, b, db)
	client, err := consumer.LoadClient(l.ConfigFile, all.Transports())
	testenv.Must(t, err)
	defer client.Close()
	start := func() *e2e.Program { return l.Start(e2e.Worker, nil, "run", "--all") }
	hosts := []*e2e.Program{start(), start()}
	testenv.Must(t, placeOrder(t.Context(), db, client, "first", true))
	awaitRelayed(t, db)

	var begun atomic.Int64
	var producers sync.WaitGroup
	for range 12 {
		producers.Go(func() {
			for i := begun.Add(1); i <= int64(total); i = begun.Add(1) {
				// A failed commit may have been applied, so each try has its own id.
				for try := 0; placeOrder(t.Context(), db, client, fmt.Sprint(i, "-", try), i%10 != 0) != nil; try++ {
					if !wait.Sleep(t.Context(), 100*time.Millisecond) {
						return
					}
				}
			}
		})
	}
	for step := 1; step < 8; step++ {
		e2e.Eventually(t, 2*time.Minute, "more transactions", func() bool { return int(begun.Load()) >= step*total/8 })
		hosts[step%2].Kill()
		hosts[step%2] = start()
		if step == 4 {
			server.Crash()
			testenv.Must(t, server.Restart())
		}
	}
	producers.Wait()
	db.Pool.SetMaxIdleConns(0) // drops connections from before the crash
	db.Pool.SetMaxIdleConns(1)
	awaitRelayed(t, db)
	committed := db.Column("SELECT id FROM orders")
	e2e.Eventually(t, 2*time.Minute, "every job", func() bool { return len(e2e.Results(l.ReadLedger(), "SUCCESS")) >= len(committed) })
	e2e.SameIDs(t, "jobs that ran", slices.Collect(maps.Keys(e2e.Results(l.ReadLedger(), "SUCCESS"))), committed)
	t.Logf("%d transactions, %d committed, %d runs", total+1, len(committed), len(l.ReadLedger()))
}

func testSharedRegistry(t *testing.T, server *testsql.Server) {
	db, registry := server.Migrated(t), prometheus.NewRegistry()
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	for _, queue := range []string{"a", "b"} {
		worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), queue,
			consumer.WithOutbox(db.DB), metrics.WithMetrics(registry), consumer.WithLogger(slog.New(slog.DiscardHandler)))
		consumer.Handle(worker, "t", func(context.Context, struct{}) error { return nil })
		workers.Go(func() { worker.Run(t.Context()) })
	}
	e2e.Eventually(t, time.Minute, "a series for each worker", func() bool {
		families, err := registry.Gather()
		testenv.Must(t, err)
		for _, family := range families {
			if family.GetName() == "consumer_outbox_rejected" {
				return len(family.Metric) == 2
			}
		}
		return false
	})
}

func testOutboxProblems(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	l := e2e.NewRedisPlay(t, "1")
	l.Edit("processes:\n", "databases: {main: {url: '"+db.URL+"'}}\noutbox: {database: main}\nprocesses:\n")
	const longAgo = "'2020-01-01 00:00:00'"
	db.Exec("INSERT INTO consumer_outbox (process, job) VALUES ('fresh', '{}')")
	db.Exec("INSERT INTO consumer_outbox (process, job, created_at) VALUES ('paly', '{}', " + longAgo + ")")
	db.Exec("INSERT INTO consumer_outbox_rejected (process, job, delay_ms, error, created_at) VALUES ('play', '', 0, '', " + longAgo + ")")
	db.Exec("INSERT INTO consumer_outbox_rejected (process, job, delay_ms, error, created_at, rejected_at) VALUES ('play', '', 0, '', " + longAgo + ", " + longAgo + ")")
	code, stdout, stderr := l.Run(e2e.Worker, "status", "--output=json")
	for text, want := range map[string]bool{"outbox_stalled:paly": true, "no such process": true, "1 outbox row was rejected": true, "fresh": false} {
		if code != 1 || strings.Contains(stdout, text) != want {
			t.Fatalf("want exit code 1 and %q: %t, got %d\n%s%s", text, want, code, stdout, stderr)
		}
	}
}
