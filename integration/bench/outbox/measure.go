package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// trial is one contender in one measurement.
type trial struct {
	contender
	pool    *pgxpool.Pool
	jobs    int
	handled chan time.Time
	start   func() // starts the worker
}

type measurement func(context.Context, *trial) (float64, error)

func (b *bench) trial(ctx context.Context, open opener, jobs int, measure measurement) (float64, error) {
	url, err := b.postgres.Create()
	if err != nil {
		return 0, err
	}
	t := &trial{jobs: jobs, handled: make(chan time.Time, jobs)}
	t.pool, err = pgxpool.New(ctx, url+"&pool_max_conns=24")
	if err != nil {
		return 0, err
	}
	defer t.pool.Close()
	// Otherwise the vacuum of these tables would slow down a later trial.
	defer t.pool.Exec(ctx, "DROP TABLE IF EXISTS consumer_outbox, river_job CASCADE")
	t.contender, err = open(ctx, t.pool, func() { t.handled <- time.Now() })
	if err != nil {
		return 0, err
	}
	var worker sync.WaitGroup
	defer worker.Wait()
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	t.start = func() { worker.Go(func() { stop(t.run(running)) }) }
	return measure(running, t)
}

// commit inserts jobs in transactions of the given size.
func (t *trial) commit(ctx context.Context, jobs, size int) (err error) {
	for ; jobs > 0 && err == nil; jobs -= size {
		err = pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error { return t.insert(tx, min(size, jobs)) })
	}
	return err
}

// rate waits until all jobs are handled and settled.
func (t *trial) rate(ctx context.Context, since time.Time) (float64, error) {
	err := poll(ctx, 2*time.Millisecond, func() (bool, error) {
		if len(t.handled) < t.jobs {
			return false, nil
		}
		return t.settled()
	})
	return float64(t.jobs) / time.Since(since).Seconds(), err
}

func poll(ctx context.Context, interval time.Duration, done func() (bool, error)) error {
	for wait.Sleep(ctx, interval) {
		if ok, err := done(); ok || err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func backlog(ctx context.Context, t *trial) (float64, error) {
	if err := t.commit(ctx, t.jobs, 1000); err != nil {
		return 0, err
	}
	if _, err := t.pool.Exec(ctx, "ANALYZE"); err != nil {
		return 0, err
	}
	t.start()
	return t.rate(ctx, time.Now())
}

// live commits from eight connections while the worker runs.
func live(ctx context.Context, t *trial) (float64, error) {
	t.start()
	began, errs := time.Now(), make([]error, 8)
	var producers sync.WaitGroup
	for i := range errs {
		producers.Go(func() { errs[i] = t.commit(ctx, (t.jobs+i)/len(errs), 1) })
	}
	producers.Wait()
	if errors.Join(errs...) != nil {
		return 0, errors.Join(errs...)
	}
	return t.rate(ctx, began)
}

// latency counts from before COMMIT, after a pause in which polling has slowed down.
func latency(ctx context.Context, t *trial) (float64, error) {
	t.start()
	var millis []float64
	for range t.jobs {
		wait.Sleep(ctx, 200*time.Millisecond+rand.N(100*time.Millisecond))
		var committing time.Time
		err := pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error {
			defer func() { committing = time.Now() }()
			return t.insert(tx, 1)
		})
		if err != nil {
			return 0, err
		}
		select {
		case at := <-t.handled:
			millis = append(millis, at.Sub(committing).Seconds()*1000)
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
	return median(millis), nil
}
