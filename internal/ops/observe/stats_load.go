package observe

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/tracking"
)

// currentSeconds is the age up to which a sample is taken to be newer than the heartbeats.
const currentSeconds = 2

// addLoad adds what only hosts know: s.Running, and a pause in broker.Paused. To a broker, a job is
// in flight also while it waits in a host, or after that host has died.
func (o *Observer) addLoad(ctx context.Context, s *ProcessStats, process *config.Process, reports hostReports, broker *core.QueueStats) {
	load, view := reports.load, reports.metrics[process.Name]
	if load != nil && (broker.Paused == nil || !*broker.Paused) {
		broker.Paused = new(load.Paused[process.Name])
	}
	switch {
	case load != nil && load.Running != nil:
		s.Running = new(load.Running[process.Name])
	case view != nil && view.running != nil:
		s.Running = view.running
		if s.Retrying != nil { // tracking works, and its records cover the other hosts too
			s.Running = larger(s.Running, countActive(ctx, o.deps.Tracker, process.Name))
		}
	}
	if process.Traits.ReadyIncludesInFlight && broker.Ready != nil && s.Running != nil {
		local := *cmp.Or(broker.InFlight, new(int64))
		elsewhere := min(max(*s.Running-local, 0), *broker.Ready)
		broker.Ready = new(*broker.Ready - elsewhere)
		broker.InFlight = new(local + elsewhere)
	}
	countsAllHosts := broker.InFlight != nil && !broker.InFlightIsLocal && !process.Traits.LateCounts && !process.Traits.ReadyIncludesInFlight
	isCurrent := s.SampleAgeSeconds != nil && *s.SampleAgeSeconds <= currentSeconds
	if !countsAllHosts || !isCurrent {
		return
	}
	switch {
	case s.Running != nil:
		s.Running = new(min(*s.Running, *broker.InFlight)) // a heartbeat is older than the broker's count
	case *broker.InFlight == 0:
		s.Running = broker.InFlight
	}
}

// countActive returns how many jobs of a process tracking lists as running, or nil if that is unknown.
func countActive(ctx context.Context, tracker *track.Tracker, process string) *int64 {
	if tracker == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ops.CountTimeout)
	defer cancel()
	counts, err := tracker.Queries.Counts(ctx, process, "")
	if err != nil {
		return nil
	}
	return new(counts[tracking.StateActive])
}
