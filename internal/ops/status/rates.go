package status

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

const (
	// A failure rate is high if at least this many attempts, and this share of all, have led to a retry.
	minFailures    = outcome.MinUndone
	minFailedShare = outcome.MinUndoneShare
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
	// peakRetried is the most retries of one minute.
	peakRetried int64
	// completed is about outcome.RetryWindow.
	completed int64
	// hasJustCompleted is about latestMinutes.
	hasJustCompleted bool
}

func rateOf(minutes []history.Figures) (rate failureRate) {
	for _, m := range minutes {
		rate.attempts += m.Completed + m.Discarded + m.Failed
		rate.failed += m.Failed
		rate.retried += m.Failed - m.Dead
	}
	rate.peakRetried = peakOf(minutes, func(m history.Figures) int64 { return m.Failed - m.Dead })
	return rate
}

func peakOf(minutes []history.Figures, figure func(history.Figures) int64) (peak int64) {
	for _, m := range minutes {
		peak = max(peak, figure(m))
	}
	return peak
}

// isHigh leaves out dead jobs, because they are a problem of their own.
func (r failureRate) isHigh() bool {
	return r.retried >= minFailures && float64(r.retried) >= minFailedShare*float64(r.attempts)
}

func (r failureRate) isTotal() bool { return r.failed >= minFailures && r.hasTotalShare() }

func (r failureRate) hasTotalShare() bool {
	return r.failed > 0 && float64(r.failed) >= totalFailedShare*float64(r.attempts)
}

// currentRate looks at a short period to notice a failure soon, and at a long one for a quiet queue.
func currentRate(minutes []history.Figures) failureRate {
	latest := minutes[max(len(minutes)-latestMinutes, 0):]
	rate := rateOf(latest)
	if !rate.isHigh() && !rate.isTotal() {
		rate = rateOf(sinceRecovery(minutes))
	}
	hasSuccess := func(m history.Figures) bool { return m.Completed > 0 }
	for _, m := range minutes {
		rate.completed += m.Completed
	}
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
	recorded := map[string]int64{}
	isRead := map[string]bool{}
	for _, record := range all {
		if isRead[record.Process] || len(record.Retried)+len(record.Dead)+len(record.Streaks)+len(record.Tallies) == 0 {
			continue
		}
		isRead[record.Process] = true
		types, err := f.deps.History.Recent(ctx, record.Process, outcome.RetryWindow)
		if err != nil {
			return rates, err
		}
		for jobType, minutes := range types {
			rates[typeKey(record.Process, jobType)] = currentRate(minutes)
			recorded[typeKey(record.Process, jobType)] = rateOf(minutes).attempts
		}
	}
	// The history has room for a few types only, and the hosts report those that fare worst.
	for _, record := range all {
		key := typeKey(record.Process, record.Type)
		reported := minutesOf(record.Tallies)
		if rateOf(reported).attempts > 2*recorded[key] {
			rates[key] = currentRate(reported)
		}
	}
	return rates, nil
}

// minutesOf returns tallies in the form of history.Recent.
func minutesOf(tallies []outcome.Tally) []history.Figures {
	minutes := make([]history.Figures, outcome.RetryWindow/time.Minute+1)
	last := int64(len(minutes) - 1)
	for _, t := range tallies {
		age := time.Now().Unix()/60 - t.Latest.Unix()/60
		m := &minutes[last-min(max(age, 0), last)]
		m.Completed += t.Succeeded
		m.Discarded += t.Expired
		m.Dead += t.Dead
		m.Failed += t.Retried + t.Dead
	}
	return minutes
}
