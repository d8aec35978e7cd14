package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/postgres"
)

// tables is what the PostgreSQL family needs to know about a contender's schema.
type tables struct {
	migrate  func(ctx context.Context, addr string) error
	lastID   string // a query for the newest job
	inserter func() (insertInTx, error)
}

// insertInTx adds a job to an application's transaction.
type insertInTx = func(ctx context.Context, tx pgx.Tx, p orderPaid) error

func tablesOf(contender string) tables {
	if contender == riverName {
		return tables{migrate: migrateRiver, lastID: "SELECT max(id) FROM river_job", inserter: riverInserter}
	}
	return tables{
		migrate: migrateOurs, lastID: "SELECT max(id) FROM consumer_jobs",
		inserter: func() (insertInTx, error) { return insertOurs, nil },
	}
}

func migrateOurs(ctx context.Context, addr string) error {
	driver, err := postgres.Open(addr, postgres.Options{})
	if err != nil {
		return err
	}
	return errors.Join(driver.Migrate(ctx), driver.Close(ctx))
}

func insertOurs(ctx context.Context, tx pgx.Tx, p orderPaid) error {
	_, err := tx.Exec(ctx, `INSERT INTO consumer_jobs (queue, body) VALUES ($1, convert_to($2, 'UTF8'))`, queue, string(encodeJob(p)))
	return err
}

func postgresDriver(addr string) (core.Driver, error) { return postgres.Open(addr, postgres.Options{}) }

func postgresEngine() contender {
	return contender{
		name:      bare,
		about:     "core.Engine over transport/postgres, a typed handler, 2 min time limit",
		consume:   consumeEngine("postgres", core.OrderingNone, postgresDriver),
		publisher: oursPublisher(postgresDriver),
		feeder:    postgresFeeder(func(*postgres.Driver) consumer.Option { return consumer.Consume() }),
		held:      heldInTable,
	}
}

func withPostgresTracking(driver *postgres.Driver) consumer.Option {
	return consumer.WithTracking(tracking.NewPostgresStore(driver), tracking.Options{})
}

func postgresTracked() contender {
	return postgresTrackedWith(trackedWorker, "consumer.Worker with metrics, logs and tracking in the same database; timed until every record is complete", consumer.QueueConfig{})
}

func postgresTrackedWithKeys() contender {
	settings := consumer.QueueConfig{IdempotencyTTL: time.Hour, RateLimit: consumer.RateLimit{Limit: 1_000_000, Per: time.Second, By: "meta.tenantId"}}
	return postgresTrackedWith(trackedWithKeys, "the same with idempotency, and a rate limit that all jobs share and never reach", settings)
}

func postgresTrackedWith(name, about string, settings consumer.QueueConfig) contender {
	return contender{
		name:  name,
		about: about,
		consume: func(ctx context.Context, addr string, w worker) (func() error, error) {
			driver, err := postgres.Open(addr, postgres.Options{})
			if err != nil {
				return nil, err
			}
			settings.Concurrency = w.concurrency
			host := consumer.NewWorker(driver, queue, withPostgresTracking(driver),
				consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))), consumer.WithQueue(queue, settings))
			consumer.Handle(host, jobType, w.handle)
			return background(ctx, host.Run, func() error { return driver.Close(ctx) }), nil
		},
		feeder: postgresFeeder(withPostgresTracking),
		held:   heldOrNotRecordedInTable,
	}
}

// postgresFeeder uses one client per batch, so that nothing of it still runs during the trial.
func postgresFeeder(option func(*postgres.Driver) consumer.Option) connectPublisher {
	return func(ctx context.Context, addr string) (publish, error) {
		return func(batch []orderPaid) error {
			driver, err := postgres.Open(withApplication(addr, feederApplication), postgres.Options{})
			if err != nil {
				return err
			}
			client := consumer.NewClient(driver, option(driver))
			err = publishOrders(ctx, client, batch)
			client.Close()
			return errors.Join(err, driver.Close(ctx))
		}, nil
	}
}

func heldInTable(ctx context.Context, p probe) (int64, error) {
	probe := p.(*postgresProbe)
	return probe.count(ctx, "SELECT count(*) FROM consumer_jobs WHERE id > $1 AND due_at <= now()", probe.watchedFrom)
}

// heldOrNotRecordedInTable adds the records that are not complete. A dropped update keeps the trial from ending.
func heldOrNotRecordedInTable(ctx context.Context, p probe) (int64, error) {
	held, err := heldInTable(ctx, p)
	if err != nil || held > 0 {
		return held, err
	}
	probe := p.(*postgresProbe)
	complete, err := probe.count(ctx, "SELECT count(*) FROM consumer_tracking_records WHERE seq > $1 AND seq > 0 AND NOT removed AND state || '' = 'complete'", probe.watchedFrom)
	return probe.lastID - probe.watchedFrom - complete, err
}
