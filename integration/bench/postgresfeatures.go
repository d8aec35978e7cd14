package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/transport/postgres"
)

// Contenders that show the cost of one feature on PostgreSQL.
const withIdempotency, withConcurrencyKey, withFinish = "idempotency", "concurrency key", "FinishInTx"

func postgresFeatures() []contender {
	perJob := consumer.ConcurrencyLimit{Limit: 1, By: "meta.correlationKey"}
	return []contender{
		postgresWorker(withIdempotency, "an idempotency key for each job", consumer.QueueConfig{IdempotencyTTL: time.Hour}, false),
		postgresWorker(withConcurrencyKey, "a concurrency limit with a key for each job", consumer.QueueConfig{ConcurrencyLimit: perJob}, false),
		postgresWorker(withFinish, "each job is finished in a transaction of its own, on a pool of 16", consumer.QueueConfig{}, true),
	}
}

func postgresWorker(name, about string, settings consumer.QueueConfig, finishes bool) contender {
	c := postgresEngine()
	c.name = name
	c.about = "consumer.Worker; " + about
	c.publisher = nil
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		driver, err := postgres.Open(addr, postgres.Options{})
		pool, poolErr := openHandlerPool(ctx, addr)
		err = errors.Join(err, poolErr)
		if err != nil {
			return nil, err
		}
		settings.Concurrency = w.concurrency
		host := consumer.NewWorker(driver, queue, consumer.WithoutStores(), consumer.WithState(driver, ""),
			consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))), consumer.WithQueue(queue, settings))
		consumer.Handle(host, jobType, func(ctx context.Context, p orderPaid) error {
			err := w.handle(ctx, p)
			if err != nil || !finishes {
				return err
			}
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return consumer.FinishInTx(ctx, sqlpostgres.PgxTx(tx)) })
		})
		return background(ctx, host.Run, func() error {
			pool.Close()
			return driver.Close(ctx)
		}), nil
	}
	return c
}

func openHandlerPool(ctx context.Context, addr string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(addr)
	if err != nil {
		return nil, err
	}
	config.MaxConns = 16
	return pgxpool.NewWithConfig(ctx, config)
}
