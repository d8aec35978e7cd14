package main

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// riverOrder is the payload as river's job arguments.
type riverOrder orderPaid

// Kind implements river.JobArgs.
func (riverOrder) Kind() string { return jobType }

func riverQueue() contender {
	return contender{
		name:      riverName,
		about:     "riverqueue/river on a pool of 8, with FetchCooldown at its minimum of 1 ms instead of 100 ms; it keeps finished jobs",
		consume:   consumeRiver,
		publisher: riverPublisher,
		feeder: func(ctx context.Context, addr string) (publish, error) {
			return riverPublisher(ctx, withApplication(addr, feederApplication))
		},
		held: func(ctx context.Context, p probe) (int64, error) {
			probe := p.(*postgresProbe)
			return probe.count(ctx, "SELECT count(*) FROM river_job WHERE id > $1 AND finalized_at IS NULL", probe.watchedFrom)
		},
	}
}

func riverConfig() *river.Config {
	return &river.Config{
		FetchCooldown: river.FetchCooldownMin, FetchPollInterval: 20 * time.Millisecond,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	}
}

func riverPool(ctx context.Context, addr string) (*pgxpool.Pool, error) {
	return pgxpool.New(ctx, addr+"&pool_max_conns=8")
}

func migrateRiver(ctx context.Context, addr string) error {
	pool, err := riverPool(ctx, addr)
	if err != nil {
		return err
	}
	defer pool.Close()
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: riverConfig().Logger})
	if err != nil {
		return err
	}
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	return err
}

func consumeRiver(ctx context.Context, addr string, w worker) (func() error, error) {
	pool, err := riverPool(ctx, addr)
	if err != nil {
		return nil, err
	}
	config := riverConfig()
	config.Queues = map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: w.concurrency}}
	config.Workers = river.NewWorkers()
	river.AddWorker(config.Workers, river.WorkFunc(func(ctx context.Context, job *river.Job[riverOrder]) error {
		return w.handle(ctx, orderPaid(job.Args))
	}))
	client, err := river.NewClient(riverpgxv5.New(pool), config)
	if err == nil {
		err = client.Start(ctx)
	}
	return func() error {
		defer pool.Close()
		return client.Stop(ctx)
	}, err
}

func riverPublisher(ctx context.Context, addr string) (publish, error) {
	pool, err := riverPool(ctx, addr)
	if err != nil {
		return nil, err
	}
	client, err := river.NewClient(riverpgxv5.New(pool), riverConfig())
	return func(batch []orderPaid) error {
		if len(batch) == 1 {
			_, err := client.Insert(ctx, riverOrder(batch[0]), nil)
			return err
		}
		jobs := make([]river.InsertManyParams, len(batch))
		for i, payload := range batch {
			jobs[i].Args = riverOrder(payload)
		}
		_, err := client.InsertManyFast(ctx, jobs)
		return err
	}, err
}

func riverInserter() (insertInTx, error) {
	client, err := river.NewClient(riverpgxv5.New(nil), riverConfig())
	return func(ctx context.Context, tx pgx.Tx, p orderPaid) error {
		_, err := client.InsertTx(ctx, tx, riverOrder(p), nil)
		return err
	}, err
}
