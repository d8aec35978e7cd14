package main

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
)

const contenderSessions = `FROM pg_stat_activity
	WHERE datname = current_database() AND backend_type = 'client backend' AND application_name NOT IN ($1, $2)`

// drainAndSampleLocks is drainTable that reads pg_stat_activity every 10 ms. It reports which share of the
// sessions that were not idle waited for a lock.
func drainAndSampleLocks(ctx context.Context, env environment, t trial, c contender) (values, error) {
	conn, err := pgx.Connect(ctx, withApplication(env.addr, probeApplication))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	var working, waiting int64
	drained := make(chan struct{})
	sampled := make(chan error)
	go func() {
		for {
			select {
			case <-drained:
				close(sampled)
				return
			case <-time.After(10 * time.Millisecond):
			}
			var all, locked int64
			err := conn.QueryRow(ctx, "SELECT count(*), count(*) FILTER (WHERE wait_event_type = 'Lock') "+contenderSessions+" AND state <> 'idle'",
				probeApplication, feederApplication).Scan(&all, &locked)
			if err != nil {
				sampled <- err
				return
			}
			working += all
			waiting += locked
		}
	}()
	v, err := drainTable(ctx, env, t, c)
	close(drained)
	err = errors.Join(err, <-sampled)
	if err != nil {
		return nil, err
	}
	v["lock_waits_percent"] = 100 * float64(waiting) / float64(working)
	return v, nil
}

// idleOnTables counts the transactions and connections of a consumer that has run a few jobs, and has had
// none for a while.
func idleOnTables(ctx context.Context, env environment, t trial, c contender) (values, error) {
	// An idle session reports its transactions up to 10 s late.
	const settleTime = 30 * time.Second
	p := env.probe.(*postgresProbe)
	count := newCounter(t)
	err := loadReady(ctx, env.addr, t, c)
	if err != nil {
		return nil, err
	}
	stop, err := c.start(ctx, env.addr, t, count.handle)
	if err != nil {
		return nil, err
	}
	err = errors.Join(await(ctx, count.all, count.n.Load, t), sleep(ctx, min(settleTime, 3*t.Over)))
	const transactions = "SELECT xact_commit + xact_rollback FROM pg_stat_database WHERE datname = current_database()"
	before, beforeErr := p.count(ctx, transactions)
	err = errors.Join(err, beforeErr, sleep(ctx, t.Over))
	after, afterErr := p.count(ctx, transactions)
	connections, connectionsErr := p.count(ctx, "SELECT count(*) "+contenderSessions, probeApplication, feederApplication)
	v := values{"transactions_per_s": float64(after-before) / t.Over.Seconds(), "connections": float64(connections)}
	return v, errors.Join(err, afterErr, connectionsErr, stop())
}
