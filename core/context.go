package core

import (
	"context"
	"errors"
	"sync"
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

// runKey is the context key of the running *task.
type runKey struct{}

// publisherKey is the context key of the process's *Publisher.
type publisherKey struct{}

// runContext is a handler's context. Unlike a standard context, its deadline can move; see Extend.
// The underlying cancellable context is allocated lazily, because most very fast handlers never
// use it.
type runContext struct {
	task *task

	mu    sync.Mutex
	ctx   context.Context         // the parent, until inner derives the handler's context
	stop  context.CancelCauseFunc // nil until then
	ended bool                    // the handler returned while stop was nil
}

// inner returns the cancellable context, creating it on first use.
func (c *runContext) inner() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.innerLocked()
}

func (c *runContext) innerLocked() context.Context {
	if c.stop == nil {
		c.ctx, c.stop = context.WithCancelCause(c.ctx)
		if c.ended {
			c.stop(nil)
		}
	}
	return c.ctx
}

// cancel cancels the context. A nil cause means that the handler has returned.
func (c *runContext) cancel(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop == nil && cause == nil {
		c.ended = true
		return
	}
	c.innerLocked()
	c.stop(cause)
}

// cause is context.Cause without allocating the inner context.
func (c *runContext) cause() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return context.Cause(c.ctx)
}

func (c *runContext) Done() <-chan struct{} { return c.inner().Done() }

func (c *runContext) Err() error { return c.inner().Err() }

// Deadline returns the current deadline, which Extend can change.
func (c *runContext) Deadline() (time.Time, bool) {
	if d := c.task.timed().deadline.Load(); d != 0 {
		return time.Unix(0, d), true
	}
	return time.Time{}, false
}

func (c *runContext) Value(key any) any {
	switch key.(type) {
	case runKey:
		return c.task
	case publisherKey:
		return c.task.publisher
	}
	return c.inner().Value(key)
}

// JobFrom returns the running job, or nil outside a handler and for a whole bulk call.
func JobFrom(ctx context.Context) *Job {
	if t, ok := ctx.Value(runKey{}).(*task); ok && t.d != nil {
		return &t.handlerJob
	}
	return nil
}

// AttemptLimit returns the number of attempts that the running job gets: the lower of its own limit
// and that of the retry policy. Outside a handler it is job.MaxAttempts.
func AttemptLimit(ctx context.Context, job *Job) int {
	if t, ok := ctx.Value(runKey{}).(*task); ok && t.worker != nil {
		return t.worker.e.policy.retryFor(job.Type).Attempts(job)
	}
	return job.MaxAttempts
}

// PublisherFrom returns a publisher for the queue of the handler's process, or nil outside a
// handler.
func PublisherFrom(ctx context.Context) *Publisher {
	p, _ := ctx.Value(publisherKey{}).(*Publisher)
	return p
}

// Extend moves the running handler's deadline to d from now. It returns false outside a handler,
// if there is no time limit, or if the handler has already timed out.
func Extend(ctx context.Context, d time.Duration) bool {
	t, ok := ctx.Value(runKey{}).(*task)
	return ok && t.timed().extend(d)
}
