package redis

import (
	"context"
	"hash/maphash"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/deadlist"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

var _ brokerops.Hastener = (*Driver)(nil)

// Hasten implements brokerops.Hastener. It chooses the members before it changes any, because workers postpone some of
// them again, and the search would meet those. It keeps only their hashes, and so reads the set twice.
func (d *Driver) Hasten(ctx context.Context, b core.Binding, matches func(transport.StoredJob) bool) error {
	q, _, err := d.resolve(b)
	if err != nil {
		return err
	}
	const latest = 1 << 53 // Another program may have written any score.
	seed := maphash.MakeSeed()
	chosen := map[uint64]bool{}
	err = eachDelayed(ctx, q, func(page []goredis.Z, _ float64) (moved []bool, _ error) {
		for _, entry := range page {
			due := time.UnixMicro(int64(min(q.Keys.DueMicros(entry.Score), latest)))
			if matches(transport.StoredJob{Body: []byte(entry.Member.(string)), Due: due}) {
				chosen[maphash.Comparable(seed, entry)] = true
			}
		}
		return make([]bool, len(page)), nil
	})
	if err == nil && len(chosen) > 0 {
		err = eachDelayed(ctx, q, func(page []goredis.Z, now float64) (moved []bool, _ error) {
			var args []any
			for _, entry := range page {
				isChosen := chosen[maphash.Comparable(seed, entry)]
				moved = append(moved, isChosen)
				if isChosen {
					args = append(args, now, entry.Member)
				}
			}
			return moved, script.Rescore.Run(ctx, q.Client(), []string{q.Keys.Delay}, args...).Err()
		})
	}
	return q.WrapSetup("end delays in "+q.Keys.Delay, err)
}

// eachDelayed passes the members that are not due to visit, in pages and by score. now is a score that is due.
// visit reports for each member whether it has lowered its score.
func eachDelayed(ctx context.Context, q *broker.Queue, visit func(page []goredis.Z, now float64) (moved []bool, err error)) error {
	serverNow, err := q.Client().Time(ctx).Result()
	if err != nil {
		return err
	}
	now := float64(serverNow.UnixMicro() / q.Keys.ScoreUnit)
	// skipped counts the members with the score from that have been visited and are still there.
	from, skipped, count := now+1, int64(0), deadlist.FirstPageSize
	for {
		bounds := goredis.ZRangeBy{Min: strconv.FormatFloat(from, 'f', -1, 64), Max: "+inf", Offset: skipped, Count: int64(count)}
		page, err := q.Client().ZRangeByScoreWithScores(ctx, q.Keys.Delay, &bounds).Result()
		if err != nil || len(page) == 0 {
			return err
		}
		moved, err := visit(page, now)
		if err != nil {
			return err
		}
		size := 0
		for i, entry := range page {
			size += len(entry.Member.(string))
			if entry.Score > from {
				from = entry.Score
				skipped = 0
			}
			if !moved[i] {
				skipped++
			}
		}
		count = min(deadlist.NextPageSize(len(page), size), erasePage)
	}
}
