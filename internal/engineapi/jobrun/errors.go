package jobrun

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

// ErrInvalidCheckpoint is returned for a value that is not JSON, or is too large or too deeply nested.
// The previous checkpoint stays.
var ErrInvalidCheckpoint = errors.New("invalid checkpoint")

// Causes of a handler's cancellation, for context.Cause, beside core.ErrStopping.
var (
	// ErrCancelled means that the job was cancelled.
	ErrCancelled = errors.New("job was cancelled")
	// ErrTimedOut means that the job exceeded its time limit.
	ErrTimedOut = errors.New("time limit passed")
	// ErrLost means that this consumer lost ownership of the job. The handler's result is ignored.
	ErrLost = errors.New("job was lost to another consumer")
)

var (
	// ErrTooManyStuck is returned when max_stuck handlers have ignored cancellation.
	// Goroutines cannot be killed, so the program should be restarted.
	ErrTooManyStuck = errors.New("too many handlers ignore their cancellation (max_stuck): restart the program and make handlers return when their context ends")
	// ErrUnregistered is wrapped by a handler that passes jobs on to a program without a handler
	// for the job's type. The engine treats the job like one that its own registry does not know.
	ErrUnregistered = errors.New("unregistered jobType")
)

// UnsettledError lists the jobs that a shutdown could neither settle nor requeue. The broker will
// redeliver them.
type UnsettledError struct {
	Process string
	IDs     []string
	Err     error // why they could not be released
}

func (e *UnsettledError) Error() string {
	const shown = 20
	ids := e.IDs
	more := ""
	if len(ids) > shown {
		more = fmt.Sprintf(" and %d more", len(ids)-shown)
		ids = ids[:shown]
	}
	return fmt.Sprintf("process %s stopped with %d unsettled jobs, which stay with the broker and will run again: %s%s (%v)",
		e.Process, len(e.IDs), strings.Join(ids, ", "), more, errtext.OneLine(fmt.Sprint(e.Err)))
}

func (e *UnsettledError) Unwrap() error { return e.Err }
