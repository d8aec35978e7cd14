package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
)

// goneAfter is how long past its due time a stale message may be missing from the broker's counts.
const goneAfter = 10 * time.Second

// Reconcile removes the messages of cancelled and replaced jobs from the broker's Ready and Delayed
// counts of a process, and counts due jobs as ready wherever the broker keeps them. It returns how
// many of the delayed jobs wait for a retry. After an error, stats is unchanged.
func (t *Tracker) Reconcile(ctx context.Context, process string, stats *core.QueueStats) (retrying int64, err error) {
	now := time.Now()
	t.Retention.handleDueOnce(ctx, now)
	due, notDue, err := t.store.CountStale(ctx, process, now)
	if err != nil {
		return 0, storeError(err)
	}
	counts, err := t.store.counts(ctx, process, "")
	if err != nil {
		return 0, storeError(err)
	}
	// The recorded jobs are a lower bound, whatever the index says.
	delayed := counts[tracking.StateDelayed] + counts[tracking.StateFailed]
	subtract(&stats.Delayed, notDue, delayed)
	if due > 0 && isIdle(stats, delayed) {
		_ = t.store.ForgetStale(ctx, process, now.Add(-goneAfter)) // repeated by the next call
	}
	// A due message stays in the delay queue until a worker moves it. Kafka also replays jobs through it.
	subtract(&stats.Delayed, subtract(&stats.Ready, due, counts[tracking.StateInactive]), delayed)
	if stats.Ready != nil {
		missing := counts[tracking.StateInactive] - *stats.Ready
		if stats.InFlight != nil {
			missing -= max(*stats.InFlight-counts[tracking.StateActive], 0) // these messages are prefetched
		}
		if missing > 0 {
			stats.Ready = new(*stats.Ready + missing - subtract(&stats.Delayed, missing, delayed))
		}
	}
	if stats.Delayed != nil {
		return min(counts[tracking.StateFailed], *stats.Delayed), nil
	}
	return counts[tracking.StateFailed], nil
}

// isIdle reports whether the broker holds nothing but the recorded delayed jobs.
func isIdle(stats *core.QueueStats, delayed int64) bool {
	atMost := func(count *int64, n int64) bool { return count == nil || *count <= n }
	return stats.Ready != nil && *stats.Ready == 0 && atMost(stats.InFlight, 0) && atMost(stats.Delayed, delayed)
}

// subtract lowers a count by n, but not below floor, and returns the rest of n. It replaces the
// pointer, which another count may share.
func subtract(count **int64, n, floor int64) (rest int64) {
	if *count == nil {
		return n
	}
	taken := min(n, max(**count-floor, 0))
	*count = new(**count - taken)
	return n - taken
}
