package schedule

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// Releases before 1.0 stored the state of a config's schedule under its bare name. A schedule inherits that state when a
// host first runs it for a queue. Hosts keep the bare position current, so a schedule also continues in a new queue.

func bareName(entry schedule.Schedule) storedName { return storedName(entry.Name) }

// hasOwnState reports whether a host has run the schedule under a name.
func hasOwnState(ctx context.Context, store positionStore, name storedName) (bool, error) {
	seen, err := store.read(ctx, name.anyTimingKey())
	return err == nil && seen[0].value > 0, err
}

// inherit is safe to repeat. Its last write is the one that hasOwnState reads.
func (r *runner) inherit(ctx context.Context) error {
	isDone, err := hasOwnState(ctx, r.store, r.name)
	if err != nil || isDone {
		return err
	}
	bare := bareName(r.schedule)
	paused, resumed, err := r.store.pause(ctx, string(bare), readPause)
	if err == nil && paused {
		_, _, err = r.store.pause(ctx, string(r.name), setPause)
	}
	if err != nil {
		return err
	}
	from, to := progressKeys(bare, r.schedule), progressKeys(r.name, r.schedule)
	stored, err := r.store.read(ctx, from...)
	if err != nil {
		return err
	}
	if position := &stored[0].value; *position > 0 && resumed > *position {
		*position = startingPosition(time.UnixMilli(resumed)).UnixMilli()
	}
	for i, key := range to {
		_, err = r.store.advance(ctx, key, stored[i].value)
		if err != nil {
			return err
		}
	}
	return nil
}

// progressKeys hold the position, the end of the dropped ticks, and the heartbeats of this timing and of any.
func progressKeys(name storedName, entry schedule.Schedule) []string {
	position := name.positionKey(entry)
	return []string{position, position + skippedSuffix, position + heartbeatSuffix, name.anyTimingKey()}
}
