package host

import (
	"sync"
	"sync/atomic"
)

// Hooks holds a Go program's publish middleware and its callbacks for final failures.
type Hooks struct {
	// The lists are written during the program's setup, and only read afterwards.
	middleware []PublishMiddleware
	onFailure  []FailureFunc
	hasCreated atomic.Bool

	// reportSlots has an element for each report in progress.
	reportSlots chan struct{}
	reports     sync.WaitGroup
}

// Hooks returns the hooks of the program.
func (s *Service) Hooks() *Hooks { return s.opts.hooks }

// SetHooks is for a program that has registered its hooks before Open. Only a Feature may call it.
func (s *Service) SetHooks(hooks *Hooks) { s.opts.hooks = hooks }
