package schedule

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/host"
)

// MaxSize limits the encoded definition of a run-time schedule, in bytes.
const MaxSize = 16 << 10

const (
	maxSchedules = 100_000
	maxShards    = 1000 // bounds the reply to a poll
	// chunkSize is the most schedules in one call, which keeps the call short.
	chunkSize = 200
)

// catalog keeps the run-time schedules in the state store.
type catalog struct {
	store     catalogStore
	positions positionStore
	failures  failureStore
	changed   chan struct{} // the same channel as feature.changed
}

// load returns nil if there is no such schedule.
func (c catalog) load(ctx context.Context, name string) (r *record, now time.Time, err error) {
	found, now, err := c.store.load(ctx, name)
	if len(found) == 0 {
		return nil, now, err
	}
	return &found[0], now, nil
}

// activeShard is empty for a schedule that is in no shard.
func activeShard(r *record) string {
	if r == nil || r.Paused {
		return ""
	}
	return r.Shard.String()
}

// save replaces old, which is nil for a new schedule. It returns errConflict if old is out of date.
func (c catalog) save(ctx context.Context, old, r *record) error {
	table, tableErr := r.timetable()
	summaryText, contentText, err := r.encode()
	err = errors.Join(tableErr, err)
	if err != nil {
		return err
	}
	if size := len(summaryText) + len(contentText); size > MaxSize && (old == nil || old.Paused == r.Paused) {
		return host.Errorf(core.ErrTooLarge, "schedule %s is %d bytes with its payload and meta, and the limit is %d", r.name, size, MaxSize)
	}
	position := time.UnixMilli(r.position)
	next := revision{
		name: r.name, id: rand.Text()[:12], summary: summaryText, content: contentText, oldShard: activeShard(old), shard: activeShard(r),
		position: position, due: table.Next(position), maxSchedules: maxSchedules, maxShards: maxShards,
	}
	if old != nil {
		next.expected = old.revision
	}
	return c.afterWrite(c.store.save(ctx, next))
}

func (c catalog) delete(ctx context.Context, old *record) error {
	return c.afterWrite(c.store.delete(ctx, old))
}

// afterWrite explains a limit, and wakes the poller after a success.
func (c catalog) afterWrite(err error) error {
	switch {
	case errors.Is(err, errTooManySchedules):
		return host.Errorf(host.ErrInvalid, "the limit of %d run-time schedules is reached: delete some first", maxSchedules)
	case errors.Is(err, errTooManyShards):
		return host.Errorf(host.ErrInvalid, "the limit of %d queues with active run-time schedules is reached", maxShards)
	case err == nil:
		notify.Wake(c.changed)
	}
	return err
}

// modify calls change with the stored schedule, or nil, and repeats that after errConflict.
func (c catalog) modify(ctx context.Context, name string, change func(old *record, now time.Time) error) error {
	for { // each conflict is another caller's success
		old, now, err := c.load(ctx, name)
		if err == nil {
			err = change(old, now)
		}
		if !errors.Is(err, errConflict) || ctx.Err() != nil {
			return err
		}
	}
}
