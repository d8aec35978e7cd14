package host

import (
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// Hooks holds a Go program's publish middleware, its callbacks for final failures and the handlers of its subscribers.
type Hooks struct {
	// The lists are written during the program's setup, and only read afterwards.
	middleware []PublishMiddleware
	onFailure  []FailureFunc
	hasCreated atomic.Bool

	// RegistryOf replaces Options.Registry in a program whose processes have Go handlers of their own.
	// subscribers names the other Subscribers of the process.
	RegistryOf func(cfg *config.Config, p *config.Process, subscribers []string) (*core.Registry, error)

	// reportSlots has an element for each report in progress.
	reportSlots chan struct{}
	reports     sync.WaitGroup
}
