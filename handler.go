package consumer

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Job is a job with its id, attempt number and meta.
type Job = core.Job

// Handler runs a job whose payload is still JSON.
type Handler = core.Handler

// Middleware wraps a Handler.
type Middleware = core.Middleware

// Handle registers the handler of a job type, or of a pattern such as "order.*". The payload
// is decoded into P; a payload that does not fit becomes a dead letter.
//
// The handler returns nil on success. Any other error, or a panic, retries the job, unless
// the error comes from [Fail], [Discard] or [DeferAfter].
//
// Call Handle before [Worker.Run], which reports conflicting patterns. It panics afterwards.
func Handle[P any](w *Worker, pattern string, handler func(context.Context, P) error, middleware ...Middleware) {
	w.register(func(r *core.Registry) error { return core.Handle(r, pattern, handler, middleware...) })
}

// JobFrom returns the job that the calling handler runs, or nil outside a handler.
func JobFrom(ctx context.Context) *Job { return core.JobFrom(ctx) }

// Fail makes the job a dead letter without further attempts.
func Fail(cause error) error { return core.Fail(cause) }

// Discard drops the job without a dead letter.
func Discard(cause error) error { return core.Discard(cause) }

// RetryAfter retries the job after delay instead of the retry policy's delay.
func RetryAfter(delay time.Duration, cause error) error { return core.RetryAfter(delay, cause) }

// DeferAfter runs the job again after delay without using up an attempt.
func DeferAfter(delay time.Duration, cause error) error { return core.DeferAfter(delay, cause) }
