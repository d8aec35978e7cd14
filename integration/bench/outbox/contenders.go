package main

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/transport/redis"
)

type order struct {
	ID       int    `json:"id"`
	Customer string `json:"customer"`
}

func (order) Kind() string { return "order.close" }

var sample = order{ID: 10001, Customer: "customer-0123456789"}

// contender is a job system whose tables exist and whose worker has not started.
type contender struct {
	insert  func(tx pgx.Tx, jobs int) error
	run     func(context.Context) error
	settled func() (bool, error) // whether the outcome of every job is stored
}

// opener returns a contender whose handler calls handled.
type opener func(ctx context.Context, pool *pgxpool.Pool, handled func()) (contender, error)

func errorLogger() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
}

func isEmpty(ctx context.Context, pool *pgxpool.Pool, rows string) (empty bool, err error) {
	err = pool.QueryRow(ctx, "SELECT NOT EXISTS (SELECT FROM "+rows+")").Scan(&empty)
	return empty, err
}

// openOutbox uses the default settings.
func (b *bench) openOutbox(ctx context.Context, pool *pgxpool.Pool, handled func()) (contender, error) {
	driver, err := redis.Open(b.redisURL, redis.Options{})
	if err != nil {
		return contender{}, err
	}
	db := postgres.New(stdlib.OpenDBFromPool(pool))
	worker := consumer.NewWorker(driver, "orders", consumer.WithOutbox(db), consumer.WithoutStores(), consumer.WithLogger(errorLogger()))
	consumer.Handle(worker, sample.Kind(), func(context.Context, order) error {
		handled()
		return nil
	})
	return contender{
		insert: func(tx pgx.Tx, jobs int) error {
			batch := slices.Repeat([]consumer.Request{{Type: sample.Kind(), Payload: sample}}, jobs)
			_, err := worker.Client().WithTx(postgres.PgxTx(tx)).PublishBatch(ctx, "orders", batch)
			return err
		},
		run: func(running context.Context) error {
			defer driver.Close(ctx)
			defer db.Close()
			return worker.Run(running)
		},
		settled: func() (bool, error) {
			if stats, err := worker.Client().Stats(ctx, "orders"); err != nil || *stats.InFlight > 0 {
				return false, err
			}
			return isEmpty(ctx, pool, "consumer_outbox")
		},
	}, db.Migrate(ctx)
}

// openRiver raises MaxWorkers and lowers FetchCooldown, which together cap river's rate.
func openRiver(ctx context.Context, pool *pgxpool.Pool, handled func()) (contender, error) {
	driver, workers := riverpgxv5.New(pool), river.NewWorkers()
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: errorLogger()})
	if err == nil {
		_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	}
	if err != nil {
		return contender{}, err
	}
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[order]) error {
		handled()
		return nil
	}))
	client, err := river.NewClient(driver, &river.Config{
		Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 2000}},
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond, Logger: errorLogger(),
	})
	return contender{
		insert: func(tx pgx.Tx, jobs int) error {
			_, err := client.InsertManyTx(ctx, tx, slices.Repeat([]river.InsertManyParams{{Args: sample}}, jobs))
			return err
		},
		run: func(running context.Context) error {
			if err := client.Start(ctx); err != nil {
				return err
			}
			<-running.Done()
			return client.Stop(ctx)
		},
		settled: func() (bool, error) { return isEmpty(ctx, pool, "river_job WHERE state = 'running'") },
	}, err
}
