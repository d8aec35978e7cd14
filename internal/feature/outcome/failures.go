package outcome

import (
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/smallsort"
)

const (
	// DeathWindow is how long a dead letter counts as new.
	DeathWindow = 15 * time.Minute
	// RetryWindow is the period over which a failure rate is measured.
	RetryWindow = 5 * time.Minute
	// ManyAttempts is the number of failures that no job has by chance.
	ManyAttempts = 5
	// lateRetry is how long a job that keeps failing stays on record after its retry was due.
	lateRetry = time.Hour

	// maxExamples bounds each list of jobs. A reader asks whether they are still in trouble.
	maxExamples = 3
)

// Failures are the recent failures of one job type in one process.
type Failures struct {
	Process string `json:"process"`
	Type    string `json:"type"`

	// Deaths counts the jobs that have died within DeathWindow.
	Deaths []Deaths `json:"deaths,omitempty"`
	// Dead has the jobs that died last, the latest first.
	Dead []Failure `json:"dead,omitempty"`
	// Retried has the latest failure that led to a retry, unless it is older than RetryWindow.
	Retried []Failure `json:"retried,omitempty"`
	// Repeated has jobs that keep failing. The one whose retry is furthest away comes first.
	Repeated []Failure `json:"repeated,omitempty"`
	// Unhandled has jobs that are deferred for want of a handler, in the order of Repeated.
	Unhandled []Failure `json:"unhandled,omitempty"`
	// Streaks has up to two for each OS process.
	Streaks []Streak `json:"streaks,omitempty"`
	// Tallies covers RetryWindow.
	Tallies []Tally `json:"tallies,omitempty"`
	Stalls  []Stall `json:"stalls,omitempty"`

	// undoneAt is when an attempt last failed or expired in this OS process.
	undoneAt time.Time
}

// Failure is one failed attempt.
type Failure struct {
	JobID    string    `json:"job_id,omitempty"`
	Workflow string    `json:"workflow,omitempty"`
	Attempt  int       `json:"attempt,omitempty"`
	At       time.Time `json:"at"`
	RetryAt  time.Time `json:"retry_at,omitzero"`
	Cause    string    `json:"cause"`
	// Since is set for a job without a handler.
	Since time.Time `json:"since,omitzero"`

	// errText becomes Cause when the report is written, because most retries are replaced before that.
	errText string
	// payload is the start of the job's payload, whose values are removed from the cause.
	payload []byte
	// ranFor is the length of the attempt.
	ranFor time.Duration
	// replays is how often the job has been replayed.
	replays int
}

func (f *Failures) addRetry(failure Failure) {
	f.Retried = append(f.Retried[:0], failure)
	f.undoneAt = failure.At
	f.tallyAt(failure.At).Retried++
	if failure.isRepeated() {
		f.Repeated = keepExamples(slices.Insert(f.Repeated, 0, failure), furthestRetryFirst)
	}
}

// isRepeated reports whether a job has failed too often for chance. With long runs or delays, the fifth
// attempt would come too late.
func (f Failure) isRepeated() bool {
	repeatsSlowly := f.Attempt >= 2 && time.Duration(f.Attempt)*f.ranFor+f.RetryAt.Sub(f.At) >= 2*time.Minute
	return f.Attempt >= ManyAttempts || repeatsSlowly
}

// merge adds the failures that another OS process has seen.
func (f *Failures) merge(other *Failures) {
	f.Deaths = append(f.Deaths, other.Deaths...)
	f.Streaks = append(f.Streaks, other.Streaks...)
	f.Tallies = append(f.Tallies, other.Tallies...)
	f.Stalls = append(f.Stalls, other.Stalls...)
	f.Dead = keepExamples(append(f.Dead, other.Dead...), latestFirst)
	f.Repeated = keepExamples(append(f.Repeated, other.Repeated...), furthestRetryFirst)
	f.Unhandled = keepExamples(append(f.Unhandled, other.Unhandled...), furthestRetryFirst)
	f.Retried = keepExamples(append(f.Retried, other.Retried...), latestFirst)
	f.Retried = f.Retried[:min(len(f.Retried), 1)]
}

func latestFirst(a, b Failure) int { return b.At.Compare(a.At) }

func furthestRetryFirst(a, b Failure) int { return b.RetryAt.Compare(a.RetryAt) }

// keepExamples returns the first failures in an order, one for each job. It reuses the slice.
func keepExamples(all []Failure, order func(a, b Failure) int) []Failure {
	smallsort.Stable(all, order)
	kept := all[:0]
	for _, failure := range all {
		listed := slices.ContainsFunc(kept, func(other Failure) bool { return other.JobID == failure.JobID })
		if !listed && len(kept) < maxExamples {
			kept = append(kept, failure)
		}
	}
	return kept
}

// expire removes old failures, and returns the time at which none will be left. It is zero if none is left now.
func (f *Failures) expire(now time.Time) (until time.Time) {
	hasEnded := func(end time.Time) bool {
		if !end.After(now) {
			return true
		}
		if end.After(until) {
			until = end
		}
		return false
	}
	f.Deaths = slices.DeleteFunc(f.Deaths, func(d Deaths) bool { return hasEnded(d.Latest.Add(DeathWindow)) })
	f.Dead = slices.DeleteFunc(f.Dead, func(job Failure) bool { return hasEnded(job.At.Add(DeathWindow)) })
	f.Retried = slices.DeleteFunc(f.Retried, func(job Failure) bool { return hasEnded(job.At.Add(RetryWindow)) })
	f.Repeated = slices.DeleteFunc(f.Repeated, func(job Failure) bool { return hasEnded(job.RetryAt.Add(lateRetry)) })
	f.Unhandled = slices.DeleteFunc(f.Unhandled, func(job Failure) bool { return hasEnded(job.RetryAt.Add(time.Minute)) })
	f.Streaks = slices.DeleteFunc(f.Streaks, func(s Streak) bool { return hasEnded(s.Latest.RetryAt.Add(lateRetry)) })
	f.Tallies = slices.DeleteFunc(f.Tallies, func(t Tally) bool { return hasEnded(t.Latest.Add(RetryWindow)) })
	f.Stalls = slices.DeleteFunc(f.Stalls, func(s Stall) bool { return hasEnded(s.At.Add(RetryWindow)) })
	return until
}

// eachFailure visits the failures of all lists.
func (f *Failures) eachFailure(visit func(*Failure)) {
	for _, list := range [][]Failure{f.Dead, f.Retried, f.Repeated, f.Unhandled} {
		for i := range list {
			visit(&list[i])
		}
	}
	for i := range f.Streaks {
		visit(&f.Streaks[i].Latest)
	}
}

// adopt names the host of a stored record, and moves all times from its clock to the reader's.
func (f *Failures) adopt(writer Host, by time.Duration) {
	shift := func(optional time.Time) time.Time {
		if optional.IsZero() {
			return optional
		}
		return optional.Add(by)
	}
	for i := range f.Tallies {
		f.Tallies[i].Host = writer
		f.Tallies[i].Latest = f.Tallies[i].Latest.Add(by)
		f.Tallies[i].ExpiredSince = shift(f.Tallies[i].ExpiredSince)
	}
	for i, stall := range f.Stalls {
		f.Stalls[i] = Stall{Host: writer, JobID: stall.JobID, Since: stall.Since.Add(by), At: stall.At.Add(by)}
	}
	for i := range f.Deaths {
		f.Deaths[i].Latest = f.Deaths[i].Latest.Add(by)
		f.Deaths[i].Since = shift(f.Deaths[i].Since)
	}
	for i := range f.Streaks {
		f.Streaks[i].Since = f.Streaks[i].Since.Add(by)
	}
	f.eachFailure(func(failure *Failure) {
		failure.At = failure.At.Add(by)
		failure.RetryAt = shift(failure.RetryAt)
		failure.Since = shift(failure.Since)
	})
}

func (f *Failures) clone() *Failures {
	copied := *f
	copied.Deaths = slices.Clone(f.Deaths)
	for i := range copied.Deaths {
		copied.Deaths[i].ByReplays = maps.Clone(f.Deaths[i].ByReplays)
	}
	copied.Dead = slices.Clone(f.Dead)
	copied.Retried = slices.Clone(f.Retried)
	copied.Repeated = slices.Clone(f.Repeated)
	copied.Unhandled = slices.Clone(f.Unhandled)
	copied.Streaks = slices.Clone(f.Streaks)
	copied.Tallies = slices.Clone(f.Tallies)
	copied.Stalls = slices.Clone(f.Stalls)
	return &copied
}

// isMinor reports whether only single jobs have been retried or deferred, or have expired.
func (f *Failures) isMinor() bool {
	hasLongStreak := slices.ContainsFunc(f.Streaks, func(s Streak) bool { return len(s.Jobs) == StreakJobs })
	return len(f.Deaths) == 0 && len(f.Repeated) == 0 && len(f.Unhandled) == 0 && len(f.Stalls) == 0 && !hasLongStreak && !f.isOftenUndone()
}
