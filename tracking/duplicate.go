package tracking

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state/duplicate"
)

// reasonDuplicate marks a publish that completed without running, because an earlier
// publish of the same job had succeeded.
const reasonDuplicate = "duplicate"

// skippedAsDone reports whether idempotency discarded a job as a duplicate of itself.
func skippedAsDone(job *core.Job, end core.Completion) bool {
	id, ok := duplicate.DoneBy(end)
	return ok && id == job.ID
}

// inheritResult gives a duplicate the result of the publish that did the work, whichever of
// their updates arrives first.
func (e *edit) inheritResult(u *update, current bool) {
	if !current && u.result != nil {
		e.earlierResult = u.result
	}
	if e.Reason == reasonDuplicate {
		if u.result != nil {
			e.Result = u.result
		} else if e.Result == nil {
			e.Result = e.earlierResult
		}
	}
}
