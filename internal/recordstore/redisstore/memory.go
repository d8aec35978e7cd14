package redisstore

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// fieldEvicted is the field of keyCounters that has the time of the latest eviction, in Unix milliseconds.
const fieldEvicted = "evicted"

func (s *store) ServerMemory() recordstore.ServerMemory { return s }

func (s *store) Usage(ctx context.Context) (usage recordstore.Usage, err error) {
	usage.Used, usage.Limit = s.gauge.Usage(ctx, s.client, s.prefix+keyProbe)
	millis, err := s.client.HGet(ctx, s.prefix+keyCounters, fieldEvicted).Int64()
	if errors.Is(err, redis.Nil) {
		return usage, nil
	}
	usage.EvictedAt = time.UnixMilli(millis)
	return usage, err
}

func (s *store) NoteEviction(ctx context.Context, at time.Time) error {
	return s.client.HSet(ctx, s.prefix+keyCounters, fieldEvicted, at.UnixMilli()).Err()
}
