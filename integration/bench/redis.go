package main

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// redisFamily is everything on one redis-server without persistence.
func redisFamily() family {
	return family{
		name:       "redis",
		start:      startRedis,
		probe:      probeRedis,
		limit:      rawLimit,
		contenders: []contender{rawBatch(), rawMove(), oursBare(), oursFull(), watermillStream(), asynqQueue()},
		rows:       redisRows(),
	}
}

func dial(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, Protocol: 3})
}

// heldInLists counts the jobs of those who share this project's keys.
func heldInLists(ctx context.Context, p probe) (int64, error) {
	rdb := p.(*redisProbe).rdb
	lists, err := rdb.Keys(ctx, "dq:processing:*").Result()
	if err != nil {
		return 0, err
	}
	return lengths(ctx, rdb, append(lists, readyKey))
}

// lengths adds up lists.
func lengths(ctx context.Context, rdb *redis.Client, lists []string) (int64, error) {
	pipe := rdb.Pipeline()
	each := make([]*redis.IntCmd, len(lists))
	for i, key := range lists {
		each[i] = pipe.LLen(ctx, key)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return 0, err
	}
	var n int64
	for _, length := range each {
		n += length.Val()
	}
	return n, nil
}
