// Package keylimit keeps the values that single keys have in place of a process's concurrency or rate limit.
//
// Each value is a report in the state store. Hosts keep all values of their processes in memory, so a job costs no call:
//
//	Set, Reset ─► store ─► the fleet's revision ─► each host's agent ─► Source is stale ─► the next admission reads all values
//
// After a raise, one host recalls the key's postponed jobs.
package keylimit

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		HostsState(feature string) (*state.Store, error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		State() (*state.Store, error)
	}
	Runner interface{ Host() *host.Host }
	Fleet  interface {
		Announce(context.Context) error
	}
	Waiting interface {
		Recall(ctx context.Context, p *config.Process, choose func(*core.Job) (key string, isChosen bool)) error
	}
}

// Feature changes the values of keys, and supplies them to the limiters.
type Feature struct {
	Deps
	woken chan struct{} // capacity 1; wakes the recalls

	mu      sync.Mutex
	sources map[string]*Source // The key is a process.
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	return &Feature{Deps: deps, woken: make(chan struct{}, 1), sources: map[string]*Source{}}
}

// Attachment makes a host follow the changes of values.
func (f *Feature) Attachment() host.Attachment {
	return host.Attachment{
		Name: "key_limits", Instructed: f.expire, Run: f.recallAfterRaises,
		Reloaded: func(*config.Config) { notify.Wake(f.woken) },
	}
}

// SourceOf returns the values of a process. It is nil if the process can have none.
func (f *Feature) SourceOf(p *config.Process) *Source {
	hasKeys := p.ConcurrencyLimit.By != "" || p.RateLimit.By != ""
	if !hasKeys || f.isOff() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sources[p.Name] == nil {
		f.sources[p.Name] = newSource(func(ctx context.Context) (Values, error) { return f.Read(ctx, p.Name) })
	}
	return f.sources[p.Name]
}

// isOff is true if hosts would not learn of a change.
func (f *Feature) isOff() bool {
	cfg := f.StateConfig().State
	return cfg == nil || cfg.NoFleet
}

func (f *Feature) expire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.sources {
		s.isStale.Store(true)
	}
	notify.Wake(f.woken)
}
