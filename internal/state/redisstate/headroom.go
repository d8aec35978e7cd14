package redisstate

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/state"
)

// unlimitedFor is how long a store trusts that its server has no memory limit.
const unlimitedFor = 10 * time.Second

const mib = 1 << 20

// MemoryGauge tells how full the Redis servers of one client are. Its zero value is ready for use.
type MemoryGauge struct {
	infoRefusedAt atomic.Int64 // Unix seconds
}

// Headroom returns how many bytes may be added to the server of a key that never exists. It keeps a
// tenth of maxmemory free, or more on a very small server. If it cannot read the memory use, or Redis
// evicts keys itself, it can only tell whether writes are refused. Without a limit it is MaxInt64.
func (g *MemoryGauge) Headroom(ctx context.Context, client redis.UniversalClient, key string) (bytes int64, full bool, err error) {
	info := g.memoryInfo(ctx, client, key)
	limit := parseInt(info["maxmemory"])
	switch {
	case info["maxmemory"] == "0":
		return math.MaxInt64, false, nil
	case limit > 0 && info["maxmemory_policy"] == "noeviction":
		free := limit - parseInt(info["used_memory"]) + parseInt(info["mem_not_counted_for_evict"])
		return free - reserveOf(limit), free <= 0, nil
	}
	if err := client.ZAddXX(ctx, key, redis.Z{Member: ""}).Err(); !redis.HasErrorPrefix(err, "OOM") {
		return mib, false, err
	}
	return -1, true, nil
}

func reserveOf(limit int64) int64 { return min(max(limit/10, min(limit/3, 2*mib)), 64*mib) }

// Usage returns the bytes that the server of a key uses, and those that it may use beside the reserve of Headroom.
// Without maxmemory, its machine is the limit. The limit is 0 if the server does not tell it.
func (g *MemoryGauge) Usage(ctx context.Context, client redis.UniversalClient, key string) (used, limit int64) {
	info := g.memoryInfo(ctx, client, key)
	limit = cmp.Or(parseInt(info["maxmemory"]), parseInt(info["total_system_memory"]))
	return parseInt(info["used_memory"]) - parseInt(info["mem_not_counted_for_evict"]), limit - reserveOf(limit)
}

// memoryInfo returns nil if INFO is not available.
func (g *MemoryGauge) memoryInfo(ctx context.Context, client redis.UniversalClient, key string) map[string]string {
	node, _ := client.(*redis.Client)
	if cluster, ok := client.(*redis.ClusterClient); ok {
		node, _ = cluster.MasterForKey(ctx, key)
	}
	if node == nil || time.Since(time.Unix(g.infoRefusedAt.Load(), 0)) < time.Hour {
		return nil
	}
	info, err := node.InfoMap(ctx, "memory").Result()
	if _, refused := errors.AsType[redis.Error](err); refused && !secret.IsRefused(err) && !redis.HasErrorPrefix(err, "BUSY") {
		g.infoRefusedAt.Store(time.Now().Unix())
	}
	return info["Memory"]
}

// Headroom is MemoryGauge.Headroom for the server that has a key with a hash tag.
func (b *Backend) Headroom(ctx context.Context, key string) (bytes int64, full bool, err error) {
	if time.Since(time.UnixMilli(b.unlimitedAt.Load())) < unlimitedFor {
		return math.MaxInt64, false, nil
	}
	bytes, full, err = b.gauge.Headroom(ctx, b.client, b.prefix+key+state.FenceSuffix)
	if bytes == math.MaxInt64 {
		b.unlimitedAt.Store(time.Now().UnixMilli())
	}
	return bytes, full, err
}

// parseInt returns 0 for a field that INFO lacks.
func parseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
