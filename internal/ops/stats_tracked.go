package ops

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// reconcileTimeout keeps a slow tracking store from delaying the broker's counts.
const reconcileTimeout = time.Second

// reconcile removes from a broker's counts the messages that features know will not run. It
// returns how many of the delayed jobs wait for a retry, or nil if that is unknown.
func reconcile(ctx context.Context, s *host.Service, process string, stats *core.QueueStats) (retrying *int64) {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	s.Recount(ctx, process, stats)
	tracker, ok := host.Lookup[*tracking.Tracker](s)
	if !ok || !tracker.Healthy() {
		return nil
	}
	n, err := tracker.Reconcile(ctx, process, stats)
	if err != nil {
		return nil
	}
	return &n
}

// countRunning returns how many jobs of a process tracking lists as running, or nil if that is unknown.
func countRunning(ctx context.Context, s *host.Service, process string) *int64 {
	tracker, ok := host.Lookup[*tracking.Tracker](s)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	counts, err := tracker.Counts(ctx, process, "")
	if err != nil {
		return nil
	}
	return new(counts[tracking.StateActive])
}
