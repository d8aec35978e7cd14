package redis

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// PauseQueue pauses or resumes a queue for all current and future workers. They notice it
// through the wake-up list, or at the latest when they renew their lease.
func (d *Driver) PauseQueue(ctx context.Context, b core.Binding, paused bool) error {
	q, _, err := d.resolve(b)
	if err != nil {
		return err
	}
	pipe, op := q.Client().Pipeline(), "pause "
	if paused {
		pipe.Set(ctx, q.Keys.Paused, 1, 0)
	} else {
		op = "resume "
		pipe.Del(ctx, q.Keys.Paused)
	}
	workers := pipe.ZCard(ctx, q.Keys.Leases)
	_, err = pipe.Exec(ctx)
	if err == nil && workers.Val() > 0 {
		pipe = q.Client().Pipeline()
		pipe.LPush(ctx, q.Keys.Wakeup, slices.Repeat([]any{0}, int(workers.Val()))...)
		pipe.PExpire(ctx, q.Keys.Wakeup, time.Minute)
		_, err = pipe.Exec(ctx)
	}
	return q.WrapSetup(op+b.Queue, err)
}
