package postgres

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

// exactKeyCounts is the number of jobs at which the count of a key gives way to an estimate.
const exactKeyCounts = 10_000

// addKeyStats completes the counts of a keyed queue. The first job of a resting ordering key counts as delayed.
func (d *Driver) addKeyStats(ctx context.Context, queue string, stats *core.QueueStats) error {
	var running, resting, blockedKeys int64
	var backlogs []core.KeyBacklog
	var blocked []core.BlockedKey
	backlogFields := func(b *core.KeyBacklog) []any { return []any{&b.Key, &b.Jobs, &b.OldestSeconds} }
	readBlocked := func(row pgsql.Row) error {
		var b core.BlockedKey
		var restSeconds int64
		err := row.Scan(&b.Key, &b.JobID, &b.Behind, &b.Seconds, &restSeconds)
		b.Held = jobrun.IsHold(time.Duration(restSeconds) * time.Second)
		b.JobID = pgsql.FromText(b.JobID)
		blocked = append(blocked, b)
		return err
	}
	err := d.readCounts(ctx,
		pgsql.Exec(keytable.CountKeys, queue, exactCounts).Into(&running, &resting, &blockedKeys),
		pgsql.Exec(keytable.SelectBacklogs, queue, keyqueue.Listed, exactKeyCounts, pgsql.Qualify(d.options.Schema, jobsTable), samplePages).
			Collect(&backlogs, backlogFields),
		broker.Query(readBlocked, keytable.SelectBlocked, queue, keyqueue.Listed, exactKeyCounts+1, keyqueue.Examined))
	if err != nil {
		return err
	}
	stats.Keys = keyqueue.Summarize(backlogs)
	stats.Keys.Blocked = keyqueue.ListBlocked(blocked)
	stats.Keys.BlockedKeys = blockedKeys
	// Behind a large backlog, the count of the first rows misses running jobs.
	if *stats.Ready+*stats.InFlight > exactCounts {
		*stats.InFlight = max(*stats.InFlight, running)
	}
	resting = min(resting, *stats.Ready)
	*stats.Ready -= resting
	*stats.Delayed += resting
	if *stats.Ready == 0 {
		stats.OldestSeconds = nil
	}
	return nil
}
