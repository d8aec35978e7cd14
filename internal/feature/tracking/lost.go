package tracking

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/idle"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// lostInterval is the time between two looks for records whose jobs are gone.
	lostInterval = 15 * time.Second
	// arrivalGrace is the time for a job that is due to reach its queue, and for clocks that differ.
	arrivalGrace = 15 * time.Second
)

// discardLostJobs ends the records that stay ready while their queue is idle, until ctx ends. The next round repeats
// whatever has failed.
func discardLostJobs(ctx context.Context, s *host.Service, tracker *tracking.Tracker) {
	observer := idle.NewObserver(s)
	for wait.Sleep(ctx, lostInterval) {
		round, cancel := context.WithTimeout(ctx, lostInterval)
		for process, seen := range observer.Observe(round, starvedProcesses(round, s, tracker)) {
			// Older evidence says nothing about the jobs that have been moved here since.
			if time.Since(seen.IdleAt) >= 2*lostInterval {
				continue
			}
			n, _ := tracker.DiscardLost(round, process, seen.IdleAt.Add(-arrivalGrace), func() bool { return hasNoJob(round, s, process) })
			if n > 0 {
				s.Logger().Warn("tracking.jobs_lost", "process", process, "jobs", n, "detail", "they have left their queue without a recorded outcome")
			}
		}
		cancel()
	}
}

// starvedProcesses returns the processes of this host that hold no job, although records say that some are ready.
func starvedProcesses(ctx context.Context, s *host.Service, tracker *tracking.Tracker) (names []string) {
	hasReady := func(process string) bool {
		page, err := tracker.List(ctx, tracking.Query{Process: process, State: tracking.StateInactive, Limit: 1})
		return err == nil && len(page.Jobs) > 0
	}
	// One call answers for all processes of an idle host.
	if !hasReady("") {
		return nil
	}
	for _, status := range s.Host().Manager().Status() {
		if status.Ready && status.Held == 0 && hasReady(status.Name) {
			names = append(names, status.Name)
		}
	}
	return names
}

// hasNoJob uses the counts in which a delayed message without a delayed record is ready. That can be the retry of a
// job whose failure was not recorded.
func hasNoJob(ctx context.Context, s *host.Service, process string) bool {
	stats, err := s.Inspect(ctx, process)
	if err != nil || s.Recount(ctx, process, &stats) == nil {
		return false
	}
	isHeld := stats.InFlight != nil && *stats.InFlight > 0
	return stats.Ready != nil && *stats.Ready == 0 && !isHeld
}
