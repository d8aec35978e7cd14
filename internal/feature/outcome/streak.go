package outcome

import (
	"hash/crc32"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const (
	// StreakJobs is the number of jobs up to which a streak counts.
	StreakJobs = 10
	// Retries after a shorter delay show in the failure rate.
	minStreakDelay = time.Minute
	// Fewer deferrals of a job are routine.
	minStreakDeferrals = 3
)

// Streak describes the jobs of a type that an OS process has delayed. They are not due and seldom fail, so neither
// a backlog nor a failure rate shows them.
type Streak struct {
	// IsDeferred means that each job has been deferred for longer than backlog_warning. Otherwise the jobs have failed
	// since the last success of their type.
	IsDeferred bool      `json:"deferred,omitempty"`
	Since      time.Time `json:"since"`
	Latest     Failure   `json:"latest"`
	// Jobs has checksums of their ids.
	Jobs []uint32 `json:"jobs"`
}

// extendsStreak expects the EventFinished of a job.
func (r *reporter) extendsStreak(e *core.Event) bool {
	switch {
	case e.Reason == jobrun.ReasonReleased:
		return r.isDeferredTooLong(e, e.Job.Attempt)
	case e.Reason != "": // A stage has decided, not the handler.
		return false
	case e.Outcome == core.OutcomeDeferred:
		return r.isDeferredTooLong(e, e.Job.Meta.Deferred()+1)
	}
	return e.Outcome == core.OutcomeRequeued && e.Delay >= minStreakDelay
}

func (r *reporter) isDeferredTooLong(e *core.Event, deferrals int) bool {
	return deferrals >= minStreakDeferrals && r.isOverdue(deferredFor(e, deferrals))
}

// deferredFor estimates the time since a job's first run, which its envelope does not have. Its age alone
// would include the delay with which it was published.
func deferredFor(e *core.Event, deferrals int) time.Duration {
	length := time.Duration(deferrals) * (e.Wait + e.Cost + e.Delay)
	if created, ok := e.Job.Created(); ok {
		length = min(length, time.Since(created))
	}
	return length
}

func (r *reporter) followStreaks(e *core.Event) {
	if !r.extendsStreak(e) {
		return
	}
	latest := failureOf(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.recordOf(e.Job.Type)
	if record.Type == e.Job.Type { // No success would end the streak of the other types.
		record.extendStreak(latest, !e.Failed())
	}
	r.noteChange()
}

// endFailedStreak follows a success, which says nothing about other jobs that are overdue. The caller holds mu.
func (r *reporter) endFailedStreak(record *Failures) {
	i := slices.IndexFunc(record.Streaks, func(s Streak) bool { return !s.IsDeferred })
	if i >= 0 {
		record.Streaks = slices.Delete(record.Streaks, i, i+1)
		r.noteChange()
	}
}

func (f *Failures) extendStreak(latest Failure, isDeferred bool) {
	// Jobs that have not come back have ended elsewhere.
	f.Streaks = slices.DeleteFunc(f.Streaks, func(s Streak) bool { return latest.At.Sub(s.Latest.RetryAt) > RetryWindow })
	i := slices.IndexFunc(f.Streaks, func(s Streak) bool { return s.IsDeferred == isDeferred })
	if i < 0 {
		i = len(f.Streaks)
		f.Streaks = append(f.Streaks, Streak{IsDeferred: isDeferred, Since: latest.At})
	}
	streak := &f.Streaks[i]
	streak.Latest = latest
	job := crc32.ChecksumIEEE([]byte(latest.JobID))
	if len(streak.Jobs) < StreakJobs && !slices.Contains(streak.Jobs, job) {
		streak.Jobs = append(streak.Jobs, job)
	}
}
