// Package loopwatch notices a loop that is stuck in a step which waits for no server, limit or job.
package loopwatch

import (
	"sync"
	"time"
)

// Reason is why an engine with such a loop is not ready. It also tells the parent of a child process.
const Reason = "the engine has been blocked for over a minute, as by a logger or listener that does not return"

const patience = time.Minute

// Watch belongs to one loop. Any goroutine may call IsBlocked.
type Watch struct {
	mu    sync.Mutex
	since time.Time
}

// Begin starts a step, and ends the previous one.
func (w *Watch) Begin() { w.set(time.Now()) }

// End is called before the loop waits.
func (w *Watch) End() { w.set(time.Time{}) }

func (w *Watch) set(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = since
}

// IsBlocked reports whether the current step has taken too long.
func (w *Watch) IsBlocked() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.since.IsZero() && time.Since(w.since) > patience
}
