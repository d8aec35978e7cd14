package consumer

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Job is a job with its id, attempt number and meta.
type Job = core.Job

// Handler runs a job whose payload is still JSON.
type Handler = core.Handler

// Middleware wraps a Handler.
type Middleware = core.Middleware

// Handle registers the handler of a pattern such as "order.*". For one job type, use [Definition.Handle].
// The payload is decoded into P; a payload that does not fit waits for a deploy. A []byte or
// json.RawMessage receives the JSON text.
//
// The handler returns nil on success. Any other error, or a panic, retries the job, unless
// the error comes from [Fail], [Discard] or [DeferAfter].
//
// Call Handle before [Worker.Run], which reports conflicting patterns. It panics afterwards.
func Handle[P any](w *Worker, pattern string, handler func(context.Context, P) error, middleware ...Middleware) {
	registerHandler(w, (*P)(nil), func(r *core.Registry) error { return core.Handle(r, pattern, handler, middleware...) })
}

// BulkOptions say when a bulk handler is called.
type BulkOptions = core.BulkOptions

// BulkJob is one job of a bulk call.
type BulkJob[P any] = core.BulkJob[P]

// BulkErrors is the result of a bulk handler that has one for each job, in the same order.
// A nil element is a success.
type BulkErrors = core.BulkErrors

// HandleBulk is needed for a pattern of job types; for one type, use [Definition.HandleBulk].
// It is [Handle] for a handler that takes up to options.Size jobs at once, or those that
// have arrived within options.Wait. It returns one result for all jobs, [BulkErrors] or [Split].
// Retries, dead letters, tracking, limits and middleware stay per job.
func HandleBulk[P any](w *Worker, pattern string, options BulkOptions, handler func(context.Context, []BulkJob[P]) error, middleware ...Middleware) {
	registerHandler(w, (*P)(nil), func(r *core.Registry) error { return core.HandleBulk(r, pattern, options, handler, middleware...) })
}

// Split has a bulk handler called again with each half of its jobs, as after a panic, until those
// that cause the error are found. Their result is cause.
func Split(cause error) error { return jobrun.Split(cause) }

// JobFrom returns the job that the calling handler runs, or nil outside a handler.
func JobFrom(ctx context.Context) *Job { return core.JobFrom(ctx) }

// Fail makes the job a dead letter without further attempts.
func Fail(cause error) error { return core.Fail(cause) }

// Discard drops the job without a dead letter.
func Discard(cause error) error { return core.Discard(cause) }

// RetryAfter retries the job after delay instead of the retry policy's delay. It uses an attempt.
func RetryAfter(delay time.Duration, cause error) error { return core.RetryAfter(delay, cause) }

// DeferAfter runs the job again after delay without using an attempt. Use it when the job has not
// failed, but cannot go on yet. After QueueConfig.MaxDefers times it counts as a retry.
func DeferAfter(delay time.Duration, cause error) error { return core.DeferAfter(delay, cause) }

// IsFailure reports whether a handler's error means that its job has failed, for middleware that counts or reports failures.
// ctx is that of the handler. It is false for nil, [Discard], [DeferAfter], a cancelled job, and a job that returns to its queue
// without using an attempt, as at a shutdown.
func IsFailure(ctx context.Context, err error) bool {
	status, cause := core.ResultOf(err).Status, context.Cause(ctx)
	isRequeued := errors.Is(cause, ErrStopping) || errors.Is(cause, ErrLost) || errors.Is(err, ErrStopping) || errors.Is(err, ErrYield)
	return !errors.Is(cause, ErrCancelled) && (status == core.StatusFail || (status == core.StatusRetry && !isRequeued))
}

// Stopping returns a channel that is closed when the worker begins to shut down. A handler that would
// outlast the shutdown timeout can then return [ErrStopping], which requeues its job without using an
// attempt. The channel is nil outside a handler.
func Stopping(ctx context.Context) <-chan struct{} { return core.Stopping(ctx) }

// Extend sets the calling handler's time limit to d from now. It reports false outside a
// handler, without a time limit, and after the limit has passed.
func Extend(ctx context.Context, d time.Duration) bool { return jobrun.Extend(ctx, d) }
