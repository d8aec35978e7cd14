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

// Cancel ends the work so far, and all that begins before Renew.
func (s *Scope) Cancel() {
	s.Context()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel()
}

// Renew ends the work so far, and lets new work begin.
func (s *Scope) Renew() {
	s.Cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ctx = nil
}
