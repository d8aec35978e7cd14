package core

import (
	"context"
	"errors"
	"time"
)

// Causes of a handler's cancellation, for context.Cause.
var (
	// ErrTimedOut means that the job exceeded its time limit.
	ErrTimedOut = errors.New("time limit passed")
	// ErrLost means that this consumer lost ownership of the job. The handler's result is ignored.
	ErrLost = errors.New("job was lost to another consumer")
	// ErrStopping means that the process is shutting down. The job is requeued without using an
	// attempt.
	ErrStopping = errors.New("process is stopping")
)

// JobFrom returns the running job, or nil outside a handler and for a whole bulk call.
func JobFrom(ctx context.Context) *Job {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return &t.handlerJob
}

// DeliveredJob returns the engine's own copy of the job that ctx's handler runs, or nil
// outside a handler. Batch checks and events carry the same pointer, so it identifies one
// delivery. It must not be modified.
func DeliveredJob(ctx context.Context) *Job {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return t.job
}

// DeliveryFrom returns the driver's message of ctx's job, which must not be modified. It returns nil
// outside a handler or middleware, and for a whole bulk call.
func DeliveryFrom(ctx context.Context) *Delivery {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return t.delivery
}

// HeadersFrom returns the headers that the producer set on the message of ctx's job. It returns nil
// outside a handler or middleware, and for a whole bulk call. The caller must not modify them.
func HeadersFrom(ctx context.Context) []Header {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	if len(t.delivery.Headers) > 0 || t.job.origin == nil {
		return t.delivery.Headers
	}
	// The origin has the headers if they were in the body, or if the job has left its first broker.
	var headers []Header
	for _, field := range t.job.origin.Headers {
		headers = append(headers, Header{Name: field.Name, Value: field.Value})
	}
	return headers
}

// OriginFrom returns the original message of ctx's job; see [Job.Origin]. It returns nil outside a
// handler or middleware, and for a whole bulk call.
func OriginFrom(ctx context.Context) *Origin {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return t.job.origin
}

// AttemptLimit returns the number of attempts that the running job gets: the lower of its own limit
// and that of the retry policy. Outside a handler it is job.MaxAttempts.
func AttemptLimit(ctx context.Context, job *Job) int {
	if c, ok := runContextFrom(ctx); ok {
		return c.run.worker.runner.settings.attemptLimit(job)
	}
	return job.MaxAttempts
}

// PublisherFrom returns a publisher for the queue of the handler's process, or nil outside a
// handler.
func PublisherFrom(ctx context.Context) *Publisher {
	if c, ok := runContextFrom(ctx); ok {
		return c.run.worker.runner.settings.Publisher
	}
	return nil
}

// Stopping returns a channel that is closed when the engine that runs ctx's handler begins
// its graceful shutdown. From then on the handler may return an error that wraps
// [ErrStopping] to requeue its job without using an attempt. The channel is nil outside a handler.
func Stopping(ctx context.Context) <-chan struct{} {
	if c, ok := runContextFrom(ctx); ok {
		return c.run.worker.runner.draining
	}
	return nil
}

// Extend moves the running handler's deadline to d from now. It returns false outside a handler,
// if there is no time limit, or if the handler has already timed out.
func Extend(ctx context.Context, d time.Duration) bool {
	c, ok := runContextFrom(ctx)
	return ok && c.run.extend(d)
}

// RestartTimeout is Extend by the handler's current time limit.
func RestartTimeout(ctx context.Context) bool {
	c, ok := runContextFrom(ctx)
	return ok && c.run.extend(c.run.timeLimit())
}

// SuspendTimeout stops the time limit of the running job, for middleware that waits before
// it calls the handler. resume starts the whole limit again. One job of a bulk call cannot stop
// the limit that it shares with the others.
func SuspendTimeout(ctx context.Context) (resume func()) {
	c, ok := runContextFrom(ctx)
	if !ok || c != c.run.ctx {
		return func() {}
	}
	limit := c.run.timeLimit()
	c.run.extend(365 * 24 * time.Hour)
	return func() { c.run.extend(limit) }
}

// KeepSlot makes the engine wait for the running handler even if it ignores its cancellation. The handler
// is reported as stuck, but its job keeps its slot, its leases and its ordering key until it returns or
// [Engine.Abort] is called. It is for work that nobody can end, such as a call in another program.
func KeepSlot(ctx context.Context) {
	c, ok := runContextFrom(ctx)
	if ok {
		c.run.keepsSlot.Store(true)
	}
}
