package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

// describeStreaks returns a message if many jobs of a type wait for a distant retry, or are only ever deferred.
func (record failureRecord) describeStreaks(ctx context.Context, rate failureRate, subject string) (message string, example outcome.Failure) {
	// Among many hosts, some have always seen a failure last. So short streaks add up only while nothing succeeds.
	example, found := record.exampleOfStreaks(ctx, func(s outcome.Streak) bool {
		return !s.IsDeferred && (len(s.Jobs) == outcome.StreakJobs || !rate.hasJustCompleted)
	})
	if found {
		return fmt.Sprintf("at least %d jobs of %s have failed in a row, and wait for their retries", outcome.StreakJobs, subject), example
	}
	process := record.facts.config.Process(record.Process)
	if process == nil || process.BacklogWarning == 0 || record.explainsDeferrals() {
		return "", outcome.Failure{}
	}
	example, found = record.exampleOfStreaks(ctx, func(s outcome.Streak) bool { return s.IsDeferred })
	if !found {
		return "", outcome.Failure{}
	}
	if example.Cause == "" {
		example.Cause = "the handler gives no reason"
	}
	return fmt.Sprintf("at least %d jobs of %s keep being deferred, each for over %s", outcome.StreakJobs, subject, span(process.BacklogWarning)), example
}

// exampleOfStreaks returns an unfinished job if the selected streaks have enough jobs together.
func (record failureRecord) exampleOfStreaks(ctx context.Context, selects func(outcome.Streak) bool) (_ outcome.Failure, found bool) {
	jobs := map[uint32]bool{}
	for _, streak := range record.Streaks {
		if !selects(streak) || !record.facts.isStillFailing(ctx, record.Process, streak.Latest) {
			continue
		}
		for _, job := range streak.Jobs {
			jobs[job] = true
		}
		if len(jobs) >= outcome.StreakJobs {
			return streak.Latest, true
		}
	}
	return outcome.Failure{}, false
}

// explainsDeferrals reports whether a breaker is open, or a job of the type runs, for whose lock the others may wait.
func (record failureRecord) explainsDeferrals() bool {
	const minRun = 10 * time.Second
	isAtWork := func(job fleet.HostJob) bool { return job.Type == record.Type && seconds(job.RunningSeconds) >= minRun }
	return record.facts.hasOpenBreaker(record.Process) || slices.ContainsFunc(record.facts.longJobs(record.Process), isAtWork)
}
