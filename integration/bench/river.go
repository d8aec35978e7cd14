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

// riverIntervals are the times between river's fetches. Zero stands for its default.
type riverIntervals struct{ cooldown, poll time.Duration }

// riverQueue is river at its fastest.
func riverQueue() contender {
	return riverIntervals{cooldown: river.FetchCooldownMin, poll: 20 * time.Millisecond}.contender("FetchCooldown at its minimum of 1 ms instead of 100 ms")
}

// riverWithDefaults is river at its cheapest.
func riverWithDefaults() contender { return riverIntervals{}.contender("its default intervals") }

func (r riverIntervals) contender(about string) contender {
	return contender{
		name:      riverName,
		about:     "riverqueue/river on a pool of 8, with " + about + "; it keeps finished jobs",
		consume:   r.consume,
		publisher: r.publisher,
		feeder: func(ctx context.Context, addr string) (publish, error) {
			return r.publisher(ctx, withApplication(addr, feederApplication))
		},
		held: func(ctx context.Context, p probe) (int64, error) {
			probe := p.(*postgresProbe)
			return probe.count(ctx, "SELECT count(*) FROM river_job WHERE id > $1 AND finalized_at IS NULL", probe.watchedFrom)
		},
	}
}

func (r riverIntervals) config() *river.Config {
	return &river.Config{
		FetchCooldown: r.cooldown, FetchPollInterval: r.poll,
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
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: riverIntervals{}.config().Logger})
	if err != nil {
		return err
	}
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	return err
}

func (r riverIntervals) consume(ctx context.Context, addr string, w worker) (func() error, error) {
	pool, err := riverPool(ctx, addr)
	if err != nil {
		return nil, err
	}
	config := r.config()
	config.Queues = forEachQueue(w, river.QueueDefault, river.QueueConfig{MaxWorkers: w.concurrency})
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

func (r riverIntervals) publisher(ctx context.Context, addr string) (publish, error) {
	pool, err := riverPool(ctx, addr)
	if err != nil {
		return nil, err
	}
	client, err := river.NewClient(riverpgxv5.New(pool), r.config())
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
	client, err := river.NewClient(riverpgxv5.New(nil), riverIntervals{cooldown: river.FetchCooldownMin}.config())
	return func(ctx context.Context, tx pgx.Tx, p orderPaid) error {
		_, err := client.InsertTx(ctx, tx, riverOrder(p), nil)
		return err
	}, err
}
