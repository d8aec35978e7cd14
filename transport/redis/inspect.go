package redis

import (
	"context"
	"maps"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
)

// Inspect counts what the queue holds. It reads the body of one job of each ready
// list, the next to run, for its age. Ready includes priority lists that b does not read.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	_, k, err := d.resolve(b)
	if err != nil {
		return core.QueueStats{}, err
	}
	var ready, dead []*goredis.IntCmd
	var delayed, paused *goredis.IntCmd
	var next []*goredis.StringCmd
	var members *goredis.StringSliceCmd
	doing := "count the jobs of " + b.Queue
	unread, err := countUnread(ctx, d.of(&k), &k)
	if err != nil {
		return core.QueueStats{}, d.fault(doing, err)
	}
	k.lists = slices.AppendSeq(k.lists, maps.Keys(unread))
	if _, err := d.of(&k).Pipelined(ctx, func(p goredis.Pipeliner) error {
		for _, list := range k.lists {
			ready = append(ready, p.LLen(ctx, list))
		}
		for _, list := range k.graves() {
			dead = append(dead, p.LLen(ctx, list))
		}
		delayed, members = p.ZCard(ctx, k.delay), p.SMembers(ctx, k.members)
		paused = p.Exists(ctx, k.paused)
		// Last, since only the first error is told, and an empty list is one here.
		for _, list := range k.lists {
			next = append(next, p.LIndex(ctx, list, -1))
		}
		return nil
	}); err != nil && err != goredis.Nil {
		return core.QueueStats{}, d.fault(doing, err)
	}
	var held []*goredis.IntCmd
	if len(members.Val()) > 0 {
		if _, err := d.of(&k).Pipelined(ctx, func(p goredis.Pipeliner) error {
			for _, id := range members.Val() {
				if !k.isKin(id) {
					continue
				}
				held = append(held, p.LLen(ctx, k.processing+id))
			}
			return nil
		}); err != nil {
			return core.QueueStats{}, d.fault(doing, err)
		}
	}
	return core.QueueStats{
		Ready: new(total(ready)), Delayed: new(delayed.Val()), Dead: new(total(dead)), InFlight: new(total(held)),
		OldestSeconds: oldest(next), Paused: new(paused.Val() > 0),
	}, nil
}

func total(counts []*goredis.IntCmd) (sum int64) {
	for _, n := range counts {
		sum += n.Val()
	}
	return sum
}

// oldest returns the longest time since one of the jobs became due, or nil if unknown.
func oldest(next []*goredis.StringCmd) *float64 {
	var age *float64
	for _, body := range next {
		if body.Err() != nil {
			continue
		}
		job, err := core.DecodeAny([]byte(body.Val()))
		if err != nil {
			continue
		}
		if due, known := job.DueAt(); known {
			own := max(time.Since(due).Seconds(), 0)
			if age == nil || own > *age {
				age = &own
			}
		}
	}
	return age
}
