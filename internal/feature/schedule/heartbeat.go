package schedule

import (
	"context"
	"time"
)

const (
	heartbeatInterval = 10 * time.Second
	heartbeatSuffix   = ":heartbeat"
)

// heartbeatKeys hold the last time that a host ran the schedule with this timing, and with
// any timing. Together they tell a rollback from downtime.
func (r *runner) heartbeatKeys() (thisTiming, anyTiming string) {
	return r.positionKey() + heartbeatSuffix, r.name.anyTimingKey()
}

// heartbeat writes this timing's key first, so that only another timing can put the shared
// key ahead of it.
func (r *runner) heartbeat(ctx context.Context) error {
	now := time.Now()
	if now.Sub(r.lastHeartbeat) < heartbeatInterval {
		return nil
	}
	thisTiming, anyTiming := r.heartbeatKeys()
	at := r.clock.now().UnixMilli()
	for _, key := range []string{thisTiming, anyTiming} {
		if _, err := r.advance(ctx, key, at); err != nil {
			return err
		}
	}
	r.lastHeartbeat = now
	return nil
}

// skipOtherTimings moves the stored position past the time in which only other timings ran.
// During a rolling deploy both heartbeats are recent, and nothing is skipped.
func (r *runner) skipOtherTimings(ctx context.Context, position int64) (int64, error) {
	thisTiming, anyTiming := r.heartbeatKeys()
	latest, err := r.advance(ctx, anyTiming, 0)
	if err != nil {
		return 0, err
	}
	own, err := r.advance(ctx, thisTiming, 0)
	if err != nil || latest.value-max(own.value, position) <= missedAfter.Milliseconds() {
		return position, err
	}
	until := time.UnixMilli(min(latest.value, r.clock.now().UnixMilli())) // another host's clock may be ahead
	skipped, err := r.advance(ctx, r.positionKey(), startingPosition(until).UnixMilli())
	return skipped.value, err
}
