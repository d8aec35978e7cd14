// Package wait has timers that respect a context, and waits for goroutines.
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
	return Start(ctx, func(ctx context.Context) {
		for Sleep(ctx, interval) {
			f()
		}
	})
}

// Start calls run on its own goroutine. stop ends its context, and waits for it.
func Start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Each calls f for all items at once, and waits for the calls.
func Each[T any](items []T, f func(i int, item T)) {
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { f(i, item) })
	}
	calls.Wait()
}

// All is Each for calls with a result. It returns those in the order of the items.
func All[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	Each(items, func(i int, item T) { results[i] = f(item) })
	return results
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
