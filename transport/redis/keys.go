package redis

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

var (
	_ brokerops.KeyResumer = (*Driver)(nil)
	_ core.RetryHolder     = (*source)(nil)
	_ core.KeyLimiter      = (*source)(nil)
)

// ResumeKey implements brokerops.KeyResumer.
func (d *Driver) ResumeKey(ctx context.Context, b core.Binding, key, jobID string) (isFirst bool, err error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return false, err
	}
	found, err := script.ResumeKeys.Run(ctx, q.Client(), q.Keys.Groups.After(), keyspace.OrderedGroup(key), jobID).Int()
	return found > 0, q.WrapSetup("resume a key of "+b.Queue, err)
}

type heldEntry = keyqueue.Held[keyspace.Entry]

// HeldRetries implements core.RetryHolder. After an error it returns none, and the receiver reports the outage.
func (s *source) HeldRetries() (held []*core.Delivery) {
	q := s.queue
	if !q.Keys.Keyed {
		return nil
	}
	ctx := broker.InBackground(s.maintenance.ctx, broker.Patience)
	reply, _ := script.PeekKeys.Run(ctx, q.Client(), q.Keys.Groups.After(), keyqueue.HeldPage, s.heldOffset).StringSlice()
	for pair := range slices.Chunk(reply, 2) {
		entry := keyspace.Entry(pair[0])
		millis, _ := strconv.ParseInt(pair[1], 10, 64) // The script has formatted it.
		native := heldEntry{Key: entry, Blocks: time.Duration(millis) * time.Millisecond}
		held = append(held, &core.Delivery{Body: []byte(entry.Body()), Native: native})
	}
	s.heldOffset = keyqueue.NextOffset(s.heldOffset, held)
	// The key of a limited tenant rests too.
	return slices.DeleteFunc(held, func(d *core.Delivery) bool { return !d.Native.(heldEntry).Key.IsOrdered() })
}

// Expedite implements core.RetryHolder. After an error the engine finds the same jobs again.
func (s *source) Expedite(deliveries []*core.Delivery) {
	var args []any
	for _, d := range deliveries {
		args = append(args, d.Native.(heldEntry).Key.Group(), keyqueue.JobID(d.Body))
	}
	if len(args) > 0 {
		_ = script.ResumeKeys.Run(s.maintenance.ctx, s.queue.Client(), s.queue.Keys.Groups.After(), args...).Err()
	}
}

// hasFiledJobs reports whether a queue is keyed, or has jobs under keys from a time when it was.
func hasFiledJobs(ctx context.Context, q *broker.Queue) bool {
	// The next command reports an outage. A user without access to the key has no keyed queue.
	return q.Keys.Keyed || q.Client().Exists(ctx, q.Keys.Groups.Turns).Val() > 0
}

// addFiled adds the jobs that wait under keys. The first job of a resting ordering key counts as delayed.
func (c *counts) addFiled(ctx context.Context, q *broker.Queue) error {
	reply, err := script.CountKeys.Run(ctx, q.Client(), q.Keys.Groups.After(), keyqueue.Examined).Slice()
	if err != nil {
		return err
	}
	secondsOf := func(millis any) float64 { return (time.Duration(millis.(int64)) * time.Millisecond).Seconds() }
	filed, resting := reply[0].(int64), reply[1].(int64)
	c.ready += filed - resting
	c.delayed += resting
	var backlogs []core.KeyBacklog
	for row := reply[3].([]any); len(row) > 0; row = row[3:] {
		backlogs = append(backlogs, core.KeyBacklog{Key: row[0].(string), Jobs: row[1].(int64), OldestSeconds: secondsOf(row[2])})
	}
	c.keys = keyqueue.Summarize(backlogs)
	c.keys.BlockedKeys = reply[2].(int64)
	var blocked []core.BlockedKey
	for row := reply[4].([]any); len(row) > 0; row = row[5:] {
		rest := time.Duration(row[4].(int64)) * time.Millisecond
		blocked = append(blocked, core.BlockedKey{
			Key: row[0].(string), JobID: row[1].(string), Behind: row[2].(int64), Seconds: secondsOf(row[3]), Held: jobrun.IsHold(rest),
		})
	}
	c.keys.Blocked = keyqueue.ListBlocked(blocked)
	if filed > resting && len(c.keys.Oldest) > 0 {
		c.noteDueTime(c.keys.Oldest[0].OldestSeconds)
	}
	return nil
}

// peekFiled returns the next jobs that wait under keys.
func peekFiled(ctx context.Context, q *broker.Queue, limit int) (jobs []transport.StoredJob, err error) {
	const most = 5000 // Lua's unpack has a size limit.
	if limit <= 0 || !hasFiledJobs(ctx, q) {
		return nil, nil
	}
	entries, err := script.PeekKeys.Run(ctx, q.Client(), q.Keys.Groups.After(), min(limit, most)).StringSlice()
	for _, text := range entries {
		entry := keyspace.Entry(text)
		jobs = append(jobs, transport.StoredJob{Body: []byte(entry.Body()), Foreign: q.Keys.IsForeign(q.Keys.ListOf(entry))})
	}
	return jobs, q.WrapSetup("read "+q.Keys.Groups.Jobs, err)
}
