package redis

import (
	"context"
	"maps"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// Inspect counts the jobs of a queue. It reads the next job of each ready list for its
// age. Ready includes priority lists that b does not read, and due jobs that no worker has
// yet moved out of the delay set.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return core.QueueStats{}, err
	}
	var c counts
	if idle := d.idle.find(q); idle != nil {
		c, err = idle.count(ctx, q)
	} else {
		c, err = countJobs(ctx, q, nil)
	}
	if err != nil {
		return core.QueueStats{}, err
	}
	return core.QueueStats{
		Ready: &c.ready, Delayed: &c.delayed, Dead: &c.dead, InFlight: &c.inFlight, OldestSeconds: c.oldest, Paused: &c.paused, Keys: c.keys,
	}, nil
}

type counts struct {
	ready, delayed, dead, inFlight int64
	oldest                         *float64
	paused                         bool
	keys                           *core.KeyStats
	// nextDue is when the next delayed job becomes ready, or zero if there is none.
	nextDue time.Time
}

// countJobs reads the counts from the server. It calls beforeProcessing, if set, before it reads
// any processing lists.
func countJobs(ctx context.Context, q *broker.Queue, beforeProcessing func(lists []string)) (counts, error) {
	unread, err := q.CountUnread(ctx)
	if err != nil {
		return counts{}, err
	}
	k, pipe := q.Keys, q.Client().Pipeline()
	lists := slices.AppendSeq(slices.Clone(k.Lists), maps.Keys(unread))
	var ready, delayed, dead, inFlight []*goredis.IntCmd
	for _, list := range lists {
		ready = append(ready, pipe.LLen(ctx, list))
	}
	for _, list := range k.DeadLists() {
		dead = append(dead, pipe.LLen(ctx, list))
	}
	for _, set := range k.DelaySets() {
		delayed = append(delayed, pipe.ZCard(ctx, set))
	}
	members, paused := pipe.SMembers(ctx, k.Members), pipe.Exists(ctx, k.Paused)
	// LINDEX goes last: Exec returns only the first error, and an empty list yields Nil.
	var next []*goredis.StringCmd
	for _, list := range lists {
		next = append(next, pipe.LIndex(ctx, list, -1))
	}
	op := "count the jobs of " + q.Binding.Queue
	if _, err := pipe.Exec(ctx); err != nil && err != goredis.Nil {
		return counts{}, q.WrapSetup(op, err)
	}
	var processing []string
	for _, id := range members.Val() {
		if k.SharesReadyList(id) {
			processing = append(processing, k.Processing+id)
		}
	}
	if beforeProcessing != nil && len(processing) > 0 {
		beforeProcessing(processing)
	}
	pipe = q.Client().Pipeline()
	for _, list := range processing {
		inFlight = append(inFlight, pipe.LLen(ctx, list))
	}
	filed := pipe.Exists(ctx, k.Groups.Turns)
	_, err = pipe.Exec(ctx)
	if err != nil {
		return counts{}, q.WrapSetup(op, err)
	}
	c := counts{
		ready: total(ready), delayed: total(delayed), dead: total(dead), inFlight: total(inFlight),
		oldest: oldest(next), paused: paused.Val() > 0,
	}
	for i, set := range k.DelaySets() {
		err := c.countDueAsReady(ctx, q, set, delayed[i].Val())
		if err != nil {
			return counts{}, q.WrapSetup(op, err)
		}
	}
	if filed.Val() > 0 {
		err = c.addFiled(ctx, q)
	} else if k.Keyed {
		c.keys = keyqueue.Summarize(nil)
	}
	return c, q.WrapSetup(op, err)
}

func total(counts []*goredis.IntCmd) (sum int64) {
	return slicex.Sum(counts, func(n *goredis.IntCmd) int64 { return n.Val() })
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
