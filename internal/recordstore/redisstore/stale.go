package redisstore

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// staleArguments is the most arguments of one command. It is even, and Lua can unpack that many.
const staleArguments = 2000

func (c *commit) addStale(changes []recordstore.Change) {
	removed, added := map[string][]any{}, map[string][]any{}
	for i := range changes {
		for _, m := range changes[i].StaleRemoved {
			removed[m.Process] = append(removed[m.Process], m.Name)
		}
		for _, m := range changes[i].StaleAdded {
			added[m.Process] = append(added[m.Process], m.Due, m.Name)
		}
	}
	run := func(command string, byProcess map[string][]any) {
		for process, args := range byProcess {
			for part := range slices.Chunk(args, staleArguments) {
				c.add(command, keyStale+process, part...)
			}
		}
	}
	run("ZREM", removed)
	run("ZADD", added)
}

func (s *store) CountStale(ctx context.Context, process string, now time.Time) (due, delayed int64, err error) {
	var upToNow, all *redis.IntCmd
	err = s.readTogether(ctx, func(tx redis.Pipeliner) {
		key := s.prefix + keyStale + process
		upToNow, all = tx.ZCount(ctx, key, "-inf", strconv.FormatInt(now.UnixMilli(), 10)), tx.ZCard(ctx, key)
	})
	return upToNow.Val(), max(all.Val()-upToNow.Val(), 0), err
}

func (s *store) ForgetStale(ctx context.Context, process string, before time.Time) error {
	return trimStale.Run(ctx, s.client, []string{s.prefix + keyStale + process}, before.UnixMilli(), staleArguments).Err()
}
