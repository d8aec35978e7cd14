package outcome

import (
	"hash/crc32"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

const (
	// StreakJobs is the number of jobs up to which a streak counts.
	StreakJobs = 10
	// Retries after a shorter delay show in the failure rate.
	minStreakDelay = time.Minute
	// Fewer deferrals of a job are routine.
	minStreakDeferrals = 3
)

// Streak describes the jobs of a type that an OS process has delayed since the last success of that type. They are
// not due and seldom fail, so neither a backlog nor a failure rate shows them.
type Streak struct {
	// IsDeferred is false if the jobs have failed.
	IsDeferred bool      `json:"deferred,omitempty"`
	Since      time.Time `json:"since"`
	Latest     Failure   `json:"latest"`
	// Jobs has checksums of their ids.
	Jobs []uint32 `json:"jobs"`
}

// extendsStreak expects the EventFinished of a job.
func extendsStreak(e *core.Event) bool {
	switch {
	case e.Reason == core.ReasonReleased:
		return e.Job.Attempt >= minStreakDeferrals
	case e.Reason != "": // A stage has decided, not the handler.
		return false
	case e.Outcome == core.OutcomeDeferred:
		return e.Job.Meta.Deferred()+1 >= minStreakDeferrals
	}
	return e.Outcome == core.OutcomeRequeued && e.Delay >= minStreakDelay
}

func (r *reporter) followStreaks(e *core.Event) {
	if e.Outcome == core.OutcomeSuccess {
		r.endStreaks(e.Job.Type)
		return
	}
	if !extendsStreak(e) {
		return
	}
	latest := failureOf(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.recordOf(e.Job.Type)
	if record.Type == e.Job.Type { // No success would end the streak of the other types.
		record.extendStreak(latest, !e.Failed())
		r.hasStreaks.Store(true)
	}
	r.noteChange()
}

func (r *reporter) endStreaks(jobType string) {
	if !r.hasStreaks.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.types[jobType]
	if record != nil && len(record.Streaks) > 0 {
		record.Streaks = nil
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
