package schedule

import (
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// timeline decides which ticks of a schedule to publish. A position is a time up to which no
// tick is left to publish.
type timeline struct {
	schedule schedule.Schedule
	table    *schedule.Timetable

	// These are zero unless another host has other rules for the time zone; see afterRun.
	published time.Time     // the tick that it has published, as this host places it
	lag       time.Duration // how much later it places ticks, which are not late until then
}

// next returns the first tick after a position.
func (t timeline) next(position time.Time) time.Time {
	return t.table.Next(later(position, t.published))
}

// hasTick reports whether there is a tick in (from, to].
func (t timeline) hasTick(from, to time.Time) bool { return !t.next(from).After(to) }

// skipMissed moves a position past the missed ticks that the policy leaves out.
func (t timeline) skipMissed(position, pausedUntil, now time.Time) time.Time {
	cutoff := later(now.Add(-missedAfter-t.lag), pausedUntil)
	if !t.hasTick(position, cutoff) || t.schedule.Missed == schedule.MissedAll {
		return position
	}
	if t.schedule.Missed != schedule.MissedSkip && !t.hasTick(cutoff, now) {
		return t.beforeLastTick(position, cutoff)
	}
	return cutoff
}

// beforeLastTick returns a time just before the last tick in (low, high], by bisection.
func (t timeline) beforeLastTick(low, high time.Time) time.Time {
	for high.Sub(low) > time.Second {
		if middle := low.Add(high.Sub(low) / 2); t.hasTick(middle, high) {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}

// due returns the first ticks in (position, now] and their jobs.
func (t timeline) due(position, now time.Time, limit int) (ticks []time.Time, jobs []core.Outgoing, err error) {
	for tick := t.next(position); !tick.After(now) && len(ticks) < limit; tick = t.next(tick) {
		job, err := t.tickJob(tick)
		if err != nil {
			return nil, nil, err
		}
		ticks, jobs = append(ticks, tick), append(jobs, core.Outgoing{Job: job})
	}
	return ticks, jobs, nil
}

func (t timeline) tickJob(tick time.Time) (*core.Job, error) {
	job, err := t.schedule.Job(tick)
	if err != nil {
		return nil, err
	}
	// A fixed publishId and the job's id identify the tick in the same way on every host.
	return job, job.Meta.Set("publishId", "tick")
}

// confirmed counts the jobs before the first one that failed, and returns that one's error.
func confirmed(jobs []core.Outgoing, errs []error) (int, error) {
	for i, err := range errs {
		if err != nil && !errors.Is(err, duplicate.ErrDuplicate) {
			return i, fmt.Errorf("publish %s: %w", jobs[i].Job.ID, err)
		}
	}
	return len(jobs), nil
}
