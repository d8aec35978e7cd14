package status

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

const (
	// A failure rate is high if at least this many attempts, and this share of all, have led to a retry.
	minFailures    = 10
	minFailedShare = 0.2
	// From this share on, the work of a type has stopped.
	totalFailedShare = 0.9

	// latestMinutes are the current minute and the one before it.
	latestMinutes = 2
)

// failureRate counts the attempts of one job type in some period.
type failureRate struct {
	attempts int64
	// failed includes the attempts after which the job has died, and retried does not.
	failed, retried int64
	// hasCompleted is about outcome.RetryWindow, and hasJustCompleted about latestMinutes.
	hasCompleted, hasJustCompleted bool
}

func rateOf(minutes []history.Figures) (rate failureRate) {
	for _, m := range minutes {
		rate.attempts += m.Completed + m.Discarded + m.Failed
		rate.failed += m.Failed
		rate.retried += m.Failed - m.Dead
	}
	return rate
}

// isHigh leaves out dead jobs, because they are a problem of their own.
func (r failureRate) isHigh() bool {
	return r.retried >= minFailures && float64(r.retried) >= minFailedShare*float64(r.attempts)
}

func (r failureRate) isTotal() bool {
	return r.failed >= minFailures && float64(r.failed) >= totalFailedShare*float64(r.attempts)
}

// currentRate looks at a short period to notice a failure soon, and at a long one for a quiet queue.
func currentRate(minutes []history.Figures) failureRate {
	latest := minutes[max(len(minutes)-latestMinutes, 0):]
	rate := rateOf(latest)
	if !rate.isHigh() && !rate.isTotal() {
		rate = rateOf(sinceRecovery(minutes))
	}
	hasSuccess := func(m history.Figures) bool { return m.Completed > 0 }
	rate.hasCompleted = slices.ContainsFunc(minutes, hasSuccess)
	rate.hasJustCompleted = slices.ContainsFunc(latest, hasSuccess)
	return rate
}

// sinceRecovery drops the minutes of an incident that has ended, so that one new failure does not bring it back.
// It has ended if no attempt has failed for two whole minutes, or for one with many successes.
func sinceRecovery(minutes []history.Figures) []history.Figures {
	cleanMinutes := 0
	for i, m := range slices.Backward(minutes[:max(len(minutes)-1, 0)]) {
		if m.Failed > 0 {
			cleanMinutes = 0
			continue
		}
		cleanMinutes++
		if cleanMinutes == 2 || m.Completed >= minFailures {
			return minutes[i+1:]
		}
	}
	return minutes
}

// readFailureRates returns the rates by typeKey, for the processes that have recent failures.
func readFailureRates(ctx context.Context, f *facts) (map[string]failureRate, error) {
	all, _ := f.failures() // The checks report that error themselves.
	rates := map[string]failureRate{}
	isRead := map[string]bool{}
	for _, record := range all {
		if isRead[record.Process] || len(record.Retried)+len(record.Dead)+len(record.Streaks) == 0 {
			continue
		}
		isRead[record.Process] = true
		types, err := history.Recent(ctx, f.service, record.Process, outcome.RetryWindow)
		if err != nil {
			return rates, err
		}
		for jobType, minutes := range types {
			rates[typeKey(record.Process, jobType)] = currentRate(minutes)
		}
	}
	return rates, nil
}
