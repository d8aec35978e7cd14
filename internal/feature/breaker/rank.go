package breaker

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// rank orders the candidates for a probe. The best one is the least like the jobs that have failed,
// and has the most to spare.
type rank int

const (
	rankNewer   rank = iota // the job became due after the jobs that have failed
	rankUntried             // the job has not failed
	rankFailed              // the job has failed, and may itself be the cause
	rankLast                // a failure may end the job
	rankOnly                // the job has one attempt, so a failure ends it
)

// sameBurst is how close the due times of jobs are that were probably published together.
const sameBurst = time.Second

func rankOf(job *core.Job, maxAttempts int, r record) rank {
	switch {
	case maxAttempts == 1:
		return rankOnly
	case job.Attempt >= maxAttempts:
		return rankLast
	case job.Attempt > 1 || slices.Contains(r.FailedJobs, digest(job.ID)):
		return rankFailed
	case firstDue(job) > r.FailedDue.add(sameBurst):
		return rankNewer
	}
	return rankUntried
}

// firstDue returns the due time of a first attempt, or else 0.
func firstDue(job *core.Job) instant {
	due, known := job.DueAt()
	if !known || job.Attempt > 1 {
		return 0
	}
	return instant(due.UnixMilli())
}

// handicap is how long a job leaves a due probe to better candidates. open is the age of the outage.
func (r rank) handicap(open time.Duration, c config.CircuitBreaker) time.Duration {
	polls := min(2*pollInterval, c.ProbeInterval/2) // this is long enough for a candidate that waits in a worker
	switch r {
	case rankNewer:
		return 0
	case rankUntried:
		return polls
	case rankFailed:
		return c.ProbeInterval
	case rankLast:
		return c.ProbeInterval + polls
	case rankOnly:
	}
	return max(c.ProbeInterval+polls, min(open/3, longestDelay))
}
