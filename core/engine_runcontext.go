package core

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// runContext is a handler's context. Unlike a standard context, its deadline can move; see Extend.
// The underlying cancellable context is allocated lazily, because most very fast handlers never
// use it.
type runContext struct {
	task *task // nil for a whole bulk call
	run  *run

	mu    sync.Mutex
	ctx   context.Context         // the parent, until inner derives the handler's context
	stop  context.CancelCauseFunc // nil until inner has derived it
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

// Err derives no context once the handler has returned, because tracking asks that about every job of a backlog.
func (c *runContext) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended && c.stop == nil {
		return context.Canceled
	}
	return c.innerLocked().Err()
}

// Deadline returns the current deadline, which Extend can change.
func (c *runContext) Deadline() (time.Time, bool) {
	nanos := c.run.deadline.Load()
	if nanos == 0 {
		return time.Time{}, false
	}
	return time.Unix(0, nanos), true
}

func (c *runContext) Value(key any) any {
	if key == (jobrun.ControlKey{}) {
		return c
	}
	return c.inner().Value(key)
}

// runContextFrom returns the context of the handler or bulk call that ctx derives from.
func runContextFrom(ctx context.Context) (*runContext, bool) {
	c, ok := ctx.Value(jobrun.ControlKey{}).(*runContext)
	return c, ok
}

// taskFrom returns the running task, or nil outside a handler and for a whole bulk call.
func taskFrom(ctx context.Context) *task {
	if c, ok := runContextFrom(ctx); ok {
		return c.task
	}
	return nil
}
