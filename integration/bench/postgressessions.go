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
