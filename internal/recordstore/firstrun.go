package recordstore

import (
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// FirstRun is the start or the success of a job's first attempt, or both. It applies only to the record of a job that was
// published once, and that nothing else has changed since.
type FirstRun struct {
	ID, Process, Type string
	Identity          jobrecord.Identity // It is not foreign.
	Address           string
	Worker            string
	MaxAttempts       int

	// FollowsStart reports that an earlier write has stored the start.
	FollowsStart bool
	StartedAt    time.Time
	// FinishedAt is zero while the job runs.
	FinishedAt time.Time
	Result     []byte
	// Due is the end of the run's lease, or of the finished record's retention.
	Due    time.Time
	Events []jobrecord.Event
}
