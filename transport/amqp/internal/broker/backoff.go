package broker

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	backoffFirst = 50 * time.Millisecond
	backoffMax   = 3 * time.Second
)

// Backoff doubles the pause with every failure.
type Backoff struct{ next time.Duration }

// stableAfter is how long a connection or channel must last to reset the backoff.
const stableAfter = time.Second

// After pauses if the connection or channel opened at begun was short-lived. It returns
// false if ctx ends first.
func (b *Backoff) After(ctx context.Context, begun time.Time) bool {
	if time.Since(begun) < stableAfter {
		return b.Wait(ctx)
	}
	b.next = 0
	return ctx.Err() == nil
}

// Wait pauses. It returns false if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) bool { return wait.Sleep(ctx, b.Next()) }

// Next counts a failure and returns its pause.
func (b *Backoff) Next() time.Duration {
	b.next = min(max(2*b.next, backoffFirst), backoffMax)
	return b.next
}
