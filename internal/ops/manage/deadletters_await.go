package manage

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/tracking"
)

// A worker records that a job is dead, and then settles it, which stores the dead letter. So an operation
// that names a job in between has to wait for the letter.
const (
	// usualSettlement is how long after a job's end its letter is always waited for.
	usualSettlement = 3 * time.Second
	// slowSettlement applies unless the broker reports that no worker holds a job. It is within the time
	// limit of a REST request.
	slowSettlement = 15 * time.Second
)

// awaitNamed is awaitLetters for the jobs whose ids a filter names. It needs tracking, and goes on
// without waiting if that store fails.
func (d *DeadLetters) awaitNamed(ctx context.Context, filter deadletter.Filter) error {
	ids, _ := filter.Where.(deadletter.IDs)
	if filter.ID != "" {
		ids = []string{filter.ID}
	}
	tracker := d.deps.Tracker
	// A ref comes from a letter that has been stored.
	if len(ids) == 0 || filter.Refs != "" || tracker == nil || !tracker.Healthy() {
		return nil
	}
	lookup, cancel := context.WithTimeout(ctx, ops.CountTimeout)
	defer cancel()
	var dead []track.Ref
	selection := tracking.Selection{Process: d.Process.Name, IDs: ids}
	_ = tracker.Queries.Select(lookup, selection, []tracking.State{tracking.StateDead}, func(refs []track.Ref) error {
		dead = append(dead, refs...)
		return nil
	}, nil)
	return d.awaitLetters(ctx, dead)
}

// awaitLetters returns when each of the dead jobs has its letter, or cannot be expected to get one any more.
func (d *DeadLetters) awaitLetters(ctx context.Context, dead []track.Ref) error {
	missing := endedWithin(dead, slowSettlement, time.Now())
	slices.SortFunc(missing, func(a, b track.Ref) int { return strings.Compare(a.ID, b.ID) })
	pause := backoff.Policy{First: 50 * time.Millisecond, Limit: time.Second}
	for round, patience := 1, slowSettlement; len(missing) > 0; round++ {
		begin := time.Now()
		wanted := &wantedLetters{refs: missing, found: make([]bool, len(missing))}
		err := deadops.Select(ctx, d.Store, d.Own(wanted.filter()), func(*deadletter.Entry) error { return nil })
		if err != nil {
			return err
		}
		missing = endedWithin(wanted.missing(), patience, begin)
		if len(missing) == 0 {
			break
		}
		// One more look follows, which sees a letter that was stored just before this count.
		if d.isAllSettled(ctx) {
			patience = usualSettlement
		}
		if !wait.Sleep(ctx, pause.Step(round)) {
			return ctx.Err()
		}
	}
	return nil
}

// endedWithin allows for a worker whose clock is ahead.
func endedWithin(refs []track.Ref, span time.Duration, now time.Time) (recent []track.Ref) {
	return slicex.Filter(refs, func(ref track.Ref) bool { return now.Sub(ref.FinishedAt).Abs() < span })
}

// isAllSettled reports whether the broker knows that no worker holds a job of the process.
func (d *DeadLetters) isAllSettled(ctx context.Context) bool {
	stats, err := d.deps.Queues.Inspect(ctx, d.Process.Name)
	traits := d.Process.Traits
	countsAllHosts := stats.InFlight != nil && !stats.InFlightIsLocal && !traits.LateCounts && !traits.ReadyIncludesInFlight
	return err == nil && countsAllHosts && *stats.InFlight == 0
}
