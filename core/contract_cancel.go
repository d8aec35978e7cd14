package core

import (
	"context"
	"errors"
)

// ErrCancelled is the context.Cause of a handler whose job was cancelled.
var ErrCancelled = errors.New("job was cancelled")

// ReasonCancelled is the Event.Reason of a job discarded because it was cancelled.
const ReasonCancelled = "cancelled"

// Cancel cancels the handler that owns ctx, from any goroutine. If the handler then
// returns an error, the job is discarded; if it returns nil, the job has succeeded.
// Outside a handler Cancel does nothing.
func Cancel(ctx context.Context) {
	if c, ok := runContextFrom(ctx); ok {
		c.cancel(ErrCancelled)
	}
}

func cancelled() Decision {
	return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: ReasonCancelled, Error: ErrCancelled.Error()}
}

// cancellation is cancelled with the text of the task's rejection, if that wraps ErrCancelled.
func (t *task) cancellation() Decision {
	d := cancelled()
	if errors.Is(t.rejected, ErrCancelled) {
		d.Error = t.rejected.Error()
	}
	return d
}
