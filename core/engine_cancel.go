package core

import (
	"errors"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func cancelled() Decision {
	return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: jobrun.ReasonCancelled, Error: jobrun.ErrCancelled.Error()}
}

// cancellation is cancelled with the text of the task's rejection, if that wraps jobrun.ErrCancelled.
func (t *task) cancellation() Decision {
	d := cancelled()
	if errors.Is(t.rejected, jobrun.ErrCancelled) {
		d.Error = t.rejected.Error()
	}
	return d
}
