// Package wait has timers that respect a context.
package wait

import (
	"context"
	"sync"
	"time"
)

// Sleep waits for d. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}

// Every calls f after each interval until ctx ends or stop is called. stop waits for a
// running call.
func Every(ctx context.Context, interval time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for Sleep(ctx, interval) {
			f()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// WithGrace returns a context that ends grace after its parent, and at the latest after timeout.
func WithGrace(parent context.Context, grace, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(parent), timeout)
	stop := context.AfterFunc(parent, func() {
		Sleep(ctx, grace)
		cancel()
	})
	return ctx, func() {
		stop()
		cancel()
	}
}

// HasEnded reports whether ctx has ended or its deadline has passed. A socket can notice the deadline before the context does.
func HasEnded(ctx context.Context) bool {
	deadline, isLimited := ctx.Deadline()
	return ctx.Err() != nil || (isLimited && !time.Now().Before(deadline))
}
