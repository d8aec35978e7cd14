package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
)

// publishTally counts the results of a publish command.
type publishTally struct {
	total, confirmed int
	unconfirmed      int   // may have been stored
	tooLarge         error // first job rejected for its size
	failed           error // first retryable failure
}

// add records one job's result. A nil err means that it was confirmed.
func (t *publishTally) add(id string, err error) {
	if errors.Is(err, publisherr.ErrUnconfirmed) {
		t.unconfirmed++
	}
	switch {
	case err == nil:
		t.confirmed++
	case errors.Is(err, core.ErrTooLarge):
		if t.tooLarge == nil {
			t.tooLarge = fmt.Errorf("%s: %w", app.QuoteUnsafe(id), err)
		}
	case t.failed == nil:
		t.failed = fmt.Errorf("%s: %w", app.QuoteUnsafe(id), err)
	}
}

// outcome returns nil if all jobs were confirmed, or else an error that says how to publish
// the rest. next is the first unread line of the job file, or 0 if unknown.
func (t *publishTally) outcome(ctx context.Context, next int) error {
	if t.confirmed == t.total {
		return nil
	}
	text, others := fmt.Sprintf("%d of %d jobs are confirmed, their ids are on stdout", t.confirmed, t.total), "the others"
	if t.confirmed == 0 {
		text, others = fmt.Sprintf("none of %s is confirmed", app.Counted(t.total, "job", "jobs")), "them"
	}
	stopped := context.Cause(ctx)
	why := t.failed
	switch {
	case t.unconfirmed > 0:
		text += fmt.Sprintf("; %s may have been stored, and would run twice if you publish %s again", app.Counted(t.unconfirmed, "job", "jobs"), others)
	case why != nil || (stopped != nil && next == 0):
		text += "; publish " + others + " again"
	case stopped != nil:
		text += fmt.Sprintf("; resume from line %d", next)
	default:
		text += "; jobs that are too large were refused"
	}
	if why == nil || (errors.Is(why, core.ErrNotSent) && t.tooLarge != nil) {
		why = t.tooLarge
	}
	if why != nil {
		text += fmt.Sprintf(" (%s)", why)
	}
	switch {
	case stopped != nil:
		return &app.ExitError{Code: app.ExitCode(stopped), Err: fmt.Errorf("%s: %s", stopped, text)}
	case t.confirmed == 0:
		return &app.ExitError{Code: app.ExitCode(app.BrokerError(why)), Err: errors.New(text)}
	}
	return &app.ExitError{Code: app.ExitFailed, Err: errors.New(text)}
}
