package schedule

import (
	"context"
	"time"
)

// clock is the time of a runner. It is the host's, unless that differs from the store's by more than
// clockTolerance. All hosts then still agree on which ticks are due.
type clock struct {
	host func() time.Time // nil = time.Now

	skewed           bool
	storeAt, localAt time.Time // one moment on the store's clock and on the monotonic clock
}

func (c *clock) hostTime() time.Time {
	if c.host != nil {
		return c.host()
	}
	return time.Now()
}

func (c *clock) now() time.Time {
	if c.skewed {
		return c.storeAt.Add(time.Since(c.localAt))
	}
	return c.hostTime().Round(0) // comparisons must follow the wall clock
}

// advance is positionStore.advance, and compares the clocks.
func (r *runner) advance(ctx context.Context, key string, to int64) (reading, error) {
	stored, err := r.store.advance(ctx, key, to)
	if err != nil {
		return stored, err
	}
	skew := r.clock.hostTime().Sub(stored.now)
	skewed := skew.Abs() > clockTolerance/2
	if skewed && !r.clock.skewed {
		r.log.Warn("schedule.clock_differs", "host_ahead", skew.Round(time.Second).String(),
			"detail", "the schedule follows the state store's clock", "fix", "synchronise this host and the store with NTP")
	}
	r.clock.skewed = skewed
	r.clock.storeAt = stored.now
	r.clock.localAt = time.Now()
	return stored, nil
}

// isAhead reports whether the position comes from a clock that has gone back since.
func (r *runner) isAhead() bool { return r.position.Sub(r.clock.now()) > clockTolerance }

// rewind makes the run-time schedules continue after the store's clock has gone back.
func (c catalog) rewind(ctx context.Context) error {
	for after := int64(0); ; {
		found, err := c.store.scan(ctx, after, chunkSize)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return c.store.endRewind(ctx)
		}
		byShard := map[string][]string{}
		for _, l := range found {
			byShard[l.Shard.String()] = append(byShard[l.Shard.String()], l.name)
			after = l.number
		}
		for shard, names := range byShard {
			if err := c.store.rewind(ctx, shard, names); err != nil {
				return err
			}
		}
	}
}
