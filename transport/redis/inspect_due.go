package redis

import (
	"context"
	"math"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

const (
	// sharedSample is how many due members of another program's delay set are read to see whose they are.
	sharedSample = 50
	// maxDueSeconds bounds the distance to a due time, because a score may be infinite.
	maxDueSeconds = 100 * 365 * 24 * 3600
)

// scoreRange is the part of a delay set whose scores have one unit, and the score of the present in it.
type scoreRange struct{ low, now, high string }

func scoreRanges(k *keyspace.Keys, set string, serverNow time.Time) []scoreRange {
	format := func(score float64) string { return strconv.FormatFloat(score, 'f', -1, 64) }
	micros := float64(serverNow.UnixMicro())
	unit := float64(k.ScoreUnit)
	if set == k.SharedDelay {
		unit = 1000
	}
	return []scoreRange{
		{low: "-inf", now: format(micros / 1e6), high: "(" + format(keyspace.MaxSeconds)},
		{low: format(keyspace.MaxSeconds), now: format(micros / unit), high: "+inf"},
	}
}

// countDueAsReady counts the due members of a delay set as ready. Only a worker moves them to a ready list.
// size is the part of c.delayed that is in this set. The counts stand if the ACL does not allow the commands.
func (c *counts) countDueAsReady(ctx context.Context, q *broker.Queue, set string, size int64) error {
	if size == 0 {
		return nil
	}
	err := c.readDue(ctx, q, set, size)
	if broker.IsUnavailableCommand(err) {
		return nil
	}
	return err
}

func (c *counts) readDue(ctx context.Context, q *broker.Queue, set string, size int64) error {
	serverNow, err := q.Client().Time(ctx).Result()
	if err != nil {
		return err
	}
	pipe := q.Client().Pipeline()
	ranges := scoreRanges(q.Keys, set, serverNow)
	var due []*goredis.IntCmd
	var earliest []*goredis.ZSliceCmd
	for _, r := range ranges {
		due = append(due, pipe.ZCount(ctx, set, r.low, r.now))
		earliest = append(earliest, pipe.ZRangeArgsWithScores(ctx, goredis.ZRangeArgs{Key: set, Start: r.low, Stop: r.high, ByScore: true, Count: 1}))
	}
	_, err = pipe.Exec(ctx)
	if err != nil {
		return err
	}
	for i, r := range ranges {
		jobs := due[i].Val()
		members := earliest[i].Val()
		if jobs > 0 && set == q.Keys.SharedDelay {
			jobs, members, err = ownShare(ctx, q, r, jobs)
			if err != nil {
				return err
			}
		}
		// The set may have grown since its size was read.
		jobs = min(jobs, size)
		size -= jobs
		c.delayed -= jobs
		c.ready += jobs
		if len(members) > 0 {
			c.noteDueTime((float64(serverNow.UnixMicro()) - q.Keys.DueMicros(members[0].Score)) / 1e6)
		}
	}
	return nil
}

// ownShare returns how many of the due members of another program's delay set are for this queue, and the
// first of them. Unless all in the sample are, only those in the sample count.
func ownShare(ctx context.Context, q *broker.Queue, r scoreRange, due int64) (jobs int64, own []goredis.Z, err error) {
	args := goredis.ZRangeArgs{Key: q.Keys.SharedDelay, Start: r.low, Stop: r.now, ByScore: true, Count: sharedSample}
	sample, err := q.Client().ZRangeArgsWithScores(ctx, args).Result()
	for _, member := range sample {
		body, _ := member.Member.(string)
		if q.Keys.OwnsShared([]byte(body)) {
			own = append(own, member)
		}
	}
	if len(own) == sharedSample {
		return due, own, err
	}
	return int64(len(own)), own, err
}

// noteDueTime takes the seconds since a delayed job fell due, which are negative if it has yet to.
func (c *counts) noteDueTime(age float64) {
	age = math.Copysign(min(math.Abs(age), maxDueSeconds), age)
	if age >= 0 {
		if c.oldest == nil || age > *c.oldest {
			c.oldest = &age
		}
		return
	}
	due := time.Now().Add(time.Duration(-age * float64(time.Second)))
	if c.nextDue.IsZero() || due.Before(c.nextDue) {
		c.nextDue = due
	}
}
