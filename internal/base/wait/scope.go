package wait

import (
	"context"
	"sync"
)

// Scope has the context of background work that is ended more than once. The zero value is ready for use.
type Scope struct {
	mu     sync.Mutex
	ctx    context.Context
	cancel context.CancelFunc
}

// Context returns the context for work that begins now.
func (s *Scope) Context() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil {
		s.ctx, s.cancel = context.WithCancel(context.Background())
	}
	return s.ctx
}

// EndWith ends the work so far when ctx ends, and also all that begins before the next Renew.
func (s *Scope) EndWith(ctx context.Context) (stop func() bool) {
	s.Context()
	s.mu.Lock()
	defer s.mu.Unlock()
	return context.AfterFunc(ctx, s.cancel)
}

// Renew ends the work so far, and lets new work begin.
func (s *Scope) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx != nil {
		s.cancel()
	}
	s.ctx = nil
}
