package consumer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/host"
)

// Errors of publishing, for errors.Is.
var (
	// ErrUnconfirmed means that the broker may have stored the job, or may still do so. After any other
	// error, the job was not stored.
	ErrUnconfirmed = publisherr.ErrUnconfirmed
	// ErrInvalid means that the job is malformed, or that the queue cannot honour an option.
	ErrInvalid = host.ErrInvalid
	// ErrUnknownProcess means that the config file has no process of that name.
	ErrUnknownProcess = host.ErrUnknownProcess
	// ErrTooLarge means that the job exceeds the limit of the queue or the broker.
	ErrTooLarge = core.ErrTooLarge
	// ErrNotSent means that another job of the batch is invalid.
	ErrNotSent = core.ErrNotSent
)

// Reasons why a handler's context ends, for context.Cause.
var (
	// ErrTimedOut means that the job's time limit has passed.
	ErrTimedOut = jobrun.ErrTimedOut
	// ErrStopping means that the shutdown timeout has passed. The job is requeued. See also [Stopping].
	ErrStopping = core.ErrStopping
	// ErrCancelled means that the job was cancelled.
	ErrCancelled = jobrun.ErrCancelled
	// ErrLost means that the broker gave the job to another worker.
	ErrLost = jobrun.ErrLost
)

// ErrDecodeLater is wrapped by a [Decoder] that needs a service which is down. The message waits without
// using an attempt.
var ErrDecodeLater = core.ErrDecodeLater

// BatchError reports which jobs of a batch were not confirmed.
type BatchError struct {
	// Errors has one entry per job, in order. It is nil for a confirmed job.
	Errors []error
}

// Error counts the failures and describes the first cause.
func (e *BatchError) Error() string {
	text := fmt.Sprintf("%d of %d jobs were not confirmed", len(e.Unwrap()), len(e.Errors))
	for i, err := range e.Errors {
		if err != nil && !errors.Is(err, ErrNotSent) {
			return fmt.Sprintf("%s: job %d: %s", text, i, err)
		}
	}
	return text
}

// Unwrap returns the errors that are not nil.
func (e *BatchError) Unwrap() []error {
	return slices.DeleteFunc(slices.Clone(e.Errors), func(err error) bool { return err == nil })
}
