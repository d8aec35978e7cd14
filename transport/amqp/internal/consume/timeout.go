package consume

import (
	"sync"
	"time"
)

// Timeout is the shortest known time after which the broker takes a delivery back. It is safe for concurrent use.
type Timeout struct {
	mu    sync.Mutex
	value time.Duration
}

// Get returns the timeout, or 0 if none is known.
func (t *Timeout) Get() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.value
}

// Lower takes a positive value if it is the shortest so far, and reports whether it did.
func (t *Timeout) Lower(value time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	isShortest := t.value == 0 || value < t.value
	if value <= 0 || !isShortest {
		return false
	}
	t.value = value
	return true
}
