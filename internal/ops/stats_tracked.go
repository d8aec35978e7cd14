package ops

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// countTimeout keeps a slow tracking store from delaying the broker's counts.
const countTimeout = time.Second

// countRunning returns how many jobs of a process tracking lists as running, or nil if that is unknown.
func countRunning(ctx context.Context, s *host.Service, process string) *int64 {
	tracker, ok := host.Lookup[*tracking.Tracker](s)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	counts, err := tracker.Counts(ctx, process, "")
	if err != nil {
		return nil
	}
	return new(counts[tracking.StateActive])
}
