package tracking

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/duplicate"
)

// reasonDuplicate marks a revision that completed without running, because an earlier
// revision of the same job had succeeded.
const reasonDuplicate = "duplicate"

// skippedAsDone reports whether idempotency discarded a job as a duplicate of itself.
func skippedAsDone(ev *core.Event) bool {
	return ev.Outcome == core.OutcomeDiscarded && ev.ErrText == duplicate.Of(ev.Job.ID)
}

// inheritResult gives a duplicate the result of the revision that did the work, whichever of
// their updates arrives first.
func (e *edit) inheritResult(u *update) {
	if u.revision < e.revision && u.result != nil {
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
