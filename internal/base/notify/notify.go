// Package notify has channel-based signals between goroutines.
package notify

import (
	"context"
	"sync"
)

// Wake signals a channel of capacity 1 without blocking.
func Wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // a signal is already pending
	}
}

// Wait receives from ch. It returns false if ctx ends first.
func Wait(ctx context.Context, ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	case <-ctx.Done():
		return false
	}
}

// Result starts an asynchronous operation and waits for its callback. The operation must
// have its own timeout.
func Result(start func(done func(error))) error {
	result := make(chan error, 1)
	start(func(err error) { result <- err })
	return <-result
}

// Pending counts operations in flight. It is safe for concurrent use.
type Pending struct {
	mu    sync.Mutex
	n     int
	empty chan struct{} // nil without waiters
}

// Add changes the count by n.
func (p *Pending) Add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.n += n
	if p.n == 0 && p.empty != nil {
		close(p.empty)
		p.empty = nil
	}
}

// Zero returns a channel that is closed once the count is zero.
func (p *Pending) Zero() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.empty == nil {
		p.empty = make(chan struct{})
	}
	empty := p.empty
	if p.n == 0 {
		close(p.empty)
		p.empty = nil
	}
	return empty
}

// IsClosed reports whether a channel that nobody sends on is closed.
func IsClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}
