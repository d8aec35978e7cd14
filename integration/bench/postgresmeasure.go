package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

// loadTable is loadReady that leaves the server at rest, so that the trial does not pay for the load.
func loadTable(ctx context.Context, addr string, t trial, c contender) error {
	err := loadReady(ctx, addr, t, c)
	if err != nil {
		return err
	}
	return execute(ctx, addr, "VACUUM ANALYZE", "CHECKPOINT")
}

// loadBehindDelayed first stores ten jobs that are due tomorrow for each one that is ready.
func loadBehindDelayed(ctx context.Context, addr string, t trial, c contender) error {
	err := execute(ctx, addr, insertDelayed(queue, 10*t.Jobs))
	if err != nil {
		return err
	}
	return loadTable(ctx, addr, t, c)
}

// insertDelayed marks its jobs as a publisher does, so that no host has to review them.
func insertDelayed(queue string, jobs int) string {
	return fmt.Sprintf(`INSERT INTO consumer_jobs (queue, body, due_at, direct, reviewed)
		SELECT '%s', '\x%x', now() + interval '1 day' + n * interval '1 millisecond', false, true FROM generate_series(1, %d) n`,
		queue, encodeJob(newOrder(0)), jobs)
}

// drainTable is drain that also counts the contender's connections. While the time runs, only the newest
// rows are watched, because a count of all would take longer than the last jobs do. All are checked afterwards.
func drainTable(ctx context.Context, env environment, t trial, c contender) (values, error) {
	const watched = 8000 // the rows that the feeders had in progress at once
	p := env.probe.(*postgresProbe)
	last, err := p.count(ctx, tablesOf(c.name).lastID)
	if err != nil {
		return nil, err
	}
	p.lastID = last
	p.watchedFrom = max(last-watched, 0)
	var connections int64
	consume := c.consume
	var counted sync.Once
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		stop, err := consume(ctx, addr, w)
		return func() (err error) { // a pool keeps its connections for longer than a trial takes
			counted.Do(func() {
				connections, err = p.connections(ctx)
			})
			return errors.Join(err, stop())
		}, err
	}
	v, err := drain(ctx, env, t, c)
	if err != nil {
		return nil, err
	}
	v["connections"] = float64(connections)
	p.watchedFrom = 0
	return v, nothingLeft(ctx, p, c)
}

// drainUnderSnapshot keeps vacuum, and the pruning of pages and indexes, from removing any finished job.
func drainUnderSnapshot(ctx context.Context, env environment, t trial, c contender) (values, error) {
	conn, err := pgx.Connect(ctx, withApplication(env.addr, probeApplication))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	_, err = conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM pg_class")
	if err != nil {
		return nil, err
	}
	return drainTable(ctx, env, t, c)
}

// commitToStart inserts a job in a transaction of the application every 5 ms, and measures from the call
// that commits it to the handler's start.
func commitToStart(ctx context.Context, env environment, t trial, c contender) (values, error) {
	const interval, warmUp = 5 * time.Millisecond, time.Second
	took := newDurations(t.Jobs)
	committed := make([]atomic.Int64, t.Jobs)
	stop, err := c.start(ctx, env.addr, t, func(_ context.Context, p orderPaid) error {
		took.add(time.Since(time.Unix(0, committed[p.OrderID].Load())))
		return nil
	})
	if err != nil {
		return nil, err
	}
	insert, err := tablesOf(c.name).inserter()
	if err == nil {
		err = sleep(ctx, warmUp)
	}
	conn := env.probe.(*postgresProbe).conn
	for n := 0; n < t.Jobs && err == nil; n++ {
		time.Sleep(interval)
		err = pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			err := insert(ctx, tx, newOrder(n))
			committed[n].Store(time.Now().UnixNano())
			return err
		})
	}
	if err == nil {
		err = await(ctx, took.done, took.count, t)
	}
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return took.values(), stop()
}
