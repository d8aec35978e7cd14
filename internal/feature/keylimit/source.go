package keylimit

import (
	"context"
	"maps"
	"sync/atomic"
	"time"
)

// readRest is the least time between two reads for admissions, so that a series of changes does not hold up the jobs.
const readRest = time.Second

// none is what a nil Source returns.
var none = new(Values)

// Source has the values of one process in memory. It is safe for concurrent use, and a nil Source has no values.
// Its methods return the same pointer while the values are unchanged. Nobody may modify them.
type Source struct {
	read    func(context.Context) (Values, error)
	reading chan struct{} // capacity 1; full during a read
	isStale atomic.Bool
	known   atomic.Pointer[Values]
	readAt  atomic.Pointer[time.Time] // nil before the first read has ended
}

func newSource(read func(context.Context) (Values, error)) *Source {
	s := &Source{read: read, reading: make(chan struct{}, 1)}
	s.known.Store(none)
	s.isStale.Store(true)
	return s
}

// Known returns the result of the latest read.
func (s *Source) Known() *Values {
	if s == nil {
		return none
	}
	return s.known.Load()
}

// Refresh reads the values at first, and after a change. Otherwise it makes no call.
func (s *Source) Refresh(ctx context.Context) error {
	if s == nil {
		return nil
	}
	readAt := s.readAt.Load()
	if readAt != nil && (!s.isStale.Load() || time.Since(*readAt) < readRest) {
		return nil
	}
	return s.readIfStale(ctx)
}

func (s *Source) readIfStale(ctx context.Context) error {
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// The flag is cleared first, so a change during the read leads to another.
	if !s.isStale.Swap(false) {
		return nil
	}
	values, err := s.read(ctx)
	if err != nil {
		s.isStale.Store(true)
		return err
	}
	if !maps.Equal(values, *s.Known()) {
		s.known.Store(&values)
	}
	s.readAt.Store(new(time.Now()))
	return nil
}
