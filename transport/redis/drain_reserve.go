package redis

import (
	"context"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// A worker would also run a delayed job that falls due while a drain stores it elsewhere. So the drain reserves such a
// job by keeping its score a lease ahead, which hosts of every release respect. After a crash the job is that much late.

// reserveDelayed returns up to n delayed jobs with their own scores.
func (d *drain) reserveDelayed(ctx context.Context, set string, n int) ([]goredis.Z, error) {
	for {
		entries, err := d.readDelayed(ctx, set, n)
		if err != nil || len(entries) == 0 {
			return nil, err
		}
		entries, err = d.reserve(ctx, set, entries)
		if err != nil || len(entries) > 0 {
			return entries, err
		}
	}
}

// reserve returns the entries that no worker has taken since they were read.
func (d *drain) reserve(ctx context.Context, set string, entries []goredis.Z) (reserved []goredis.Z, err error) {
	keys := d.queue.Keys
	until := float64(d.leases.Clock.Millis())*1e3 + float64(d.reservation.Microseconds())
	var args []any
	var soon, later []goredis.Z
	for _, entry := range entries {
		until++ // The jobs keep their order.
		score := until / float64(keys.ScoreUnit)
		if entry.Score < keyspace.MaxSeconds {
			score = until / 1e6
		}
		if entry.Score >= score {
			later = append(later, entry)
			continue
		}
		args = append(args, score, entry.Member)
		soon = append(soon, entry)
	}
	if len(soon) == 0 {
		return entries, nil
	}
	changed, err := script.Rescore.Run(ctx, d.queue.Client(), []string{set}, args...).BoolSlice()
	for i, isThere := range changed {
		if isThere {
			reserved = append(reserved, soon[i])
		}
	}
	return append(reserved, later...), err
}

// keepReserved covers a target that takes longer than a lease.
func (d *drain) keepReserved(ctx context.Context, set string, entries []goredis.Z) (stop func()) {
	return wait.Every(ctx, d.reservation/3, func() {
		_, _ = d.reserve(ctx, set, entries) // The next round tries again.
	})
}

// unreserve gives the jobs that stay their own scores back. After an error they are late.
func (d *drain) unreserve(ctx context.Context, set string, entries []goredis.Z) {
	_ = d.queue.Client().ZAddXX(context.WithoutCancel(ctx), set, entries...).Err()
}
