package main

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Contenders and rows of the families for keyed queues.
const (
	fairQueue, orderedQueue, strictQueue = "fair_by", "ordering: key", "strict"

	overKeys                 = "drain noop c64, 1k keys"
	fewerKeys, moreKeys      = "100k keys", "1M keys"
	smallFlood, largeFlood   = "behind 1k", "behind 1M"
	singleKey, keysPublished = "one key", "enqueue 64, 1k keys"
)

func heldOrFiled(ctx context.Context, p probe) (int64, error) {
	inLists, err := heldInLists(ctx, p)
	if err != nil {
		return 0, err
	}
	filed, err := p.(*redisProbe).rdb.HLen(ctx, readyKey+":keys:jobs").Result()
	return inLists + filed, err
}

func keysOnRedis() family {
	f := family{name: "keys-redis", start: startRedis, probe: probeRedis}
	return withKeyRows(f, redisDriver, heldOrFiled, 300_000, "keyed drain")
}

func keysOnPostgres() family {
	f := family{name: "keys-postgres", start: startPostgres, probe: probePostgres}
	return withKeyRows(f, postgresDriver, heldInTable, 100_000, "keyed table")
}

// withKeyRows completes a family. jobs and kind are those of its drain.
func withKeyRows(f family, open openDriver, held func(context.Context, probe) (int64, error), jobs int, kind string) family {
	f.limit = bare
	f.contenders = []contender{
		keyedQueue{open: open}.contender(bare, "core.Engine over the driver, with the same jobs and no keys", held),
		keyedQueue{open: open, fairBy: "meta.tenantId"}.contender(fairQueue, "with fair_by: meta.tenantId", held),
		keyedQueue{open: open, ordering: core.OrderingKey}.contender(orderedQueue, "with ordering: key", held),
		keyedQueue{open: open, ordering: core.OrderingKey, retries: core.RetryStrict}.contender(strictQueue, "with retry_order: strict too", held),
	}
	both, all := []string{fairQueue, orderedQueue}, []string{bare, fairQueue, orderedQueue}
	f.rows = []row{
		{trial{Row: overKeys, Kind: kind, Jobs: jobs, Keys: 1000, Concurrency: 64}, []string{bare, fairQueue, orderedQueue, strictQueue}},
		{trial{Row: keysPublished, Kind: "enqueue", Jobs: 64_000, Keys: 1000, Batch: 64}, all},
		{trial{Row: fewerKeys, Kind: "first jobs", Jobs: 100_000, Keys: 100_000, Concurrency: 64, Most: 1}, both},
		{trial{Row: moreKeys, Kind: "first jobs", Jobs: 1_000_000, Keys: 1_000_000, Concurrency: 64, Most: 1}, both},
		{trial{Row: smallFlood, Kind: "behind flood", Jobs: 1000, Keys: 1, Concurrency: 16, Sleep: 50 * time.Millisecond, Most: 1}, []string{fairQueue}},
		{trial{Row: largeFlood, Kind: "behind flood", Jobs: 1_000_000, Keys: 1, Concurrency: 16, Sleep: 50 * time.Millisecond, Most: 1}, []string{fairQueue}},
		{trial{Row: singleKey, Kind: "round trips", Jobs: 5000, Keys: 1, Concurrency: 16, Most: 1}, []string{orderedQueue, strictQueue}},
	}
	return f
}
