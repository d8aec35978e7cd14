// Package storehealth records the outages of the state and tracking stores, and repeats writes
// through a short one.
package storehealth

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	// Patience is how long into an outage a job waits for a write that must survive a crash.
	Patience = 5 * time.Second

	retryInterval = 100 * time.Millisecond
)

// Status is the result of the latest calls to a store. The zero value is up. It is safe for
// concurrent use.
type Status struct {
	down atomic.Bool // It changes under mu.

	mu    sync.Mutex
	since time.Time
}

// Observe records the result of a call. A new outage is counted from at.
func (s *Status) Observe(err error, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasFailed := err != nil
	if s.down.Swap(hasFailed) != hasFailed {
		s.since = at
	}
}

// Down reports whether the latest call failed.
func (s *Status) Down() bool { return s.down.Load() }

// Outage returns how long calls have been failing, or 0 if the store is up.
func (s *Status) Outage() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.Down() {
		return 0
	}
	return time.Since(s.since)
}

// Prolonged reports whether an outage has lasted for Patience.
func (s *Status) Prolonged() bool { return s.Outage() >= Patience }

// Retry repeats call until it succeeds, ctx ends or giveUp returns true, and returns the last
// error. It makes at least one call. giveUp may be nil.
func Retry(ctx context.Context, call func() error, giveUp func() bool) error {
	for {
		err := call()
		if err == nil || (giveUp != nil && giveUp()) {
			return err
		}
		if !wait.Sleep(ctx, retryInterval) {
			return err
		}
	}
}

// RetryAtExit is Retry for the last writes of a host, which exits as soon as its broker is back. A client of Redis
// can then repeat an old dial error for another second.
func RetryAtExit(ctx context.Context, call func() error) error {
	const reconnectTime = 1500 * time.Millisecond
	began := time.Now()
	return Retry(ctx, call, func() bool { return time.Since(began) >= reconnectTime })
}
