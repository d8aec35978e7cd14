// Package breaker holds back the jobs of a key while the service that they call is failing.
//
//	           failures, Retry-After        a probe succeeds            ten steps
//	closed ──────────────────────► open ───────────────────► recovering ─────────► closed
//	                                ▲                             │
//	                                └─────────── failures ────────┘
//
// record.go is the state machine. Each OS process applies it to its own copy of the records, the
// board, so no job waits for the store and a breaker works without one. Only the lease for a probe
// needs the store's answer.
package breaker

import (
	"cmp"
	"errors"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		State() (*state.Store, error)
		Writer() *writer.Writer
	}
	Runner interface {
		Patterns(process string) (*core.Registry, error)
	}
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// New returns the breakers of a program.
func New(deps Deps) *Breakers { return &Breakers{Deps: deps, boards: map[boardID]*board{}} }

// Attachment implements the circuit_breaker section of a process. List it before the limits, so that a
// job that it holds back takes no permit and no token.
func (b *Breakers) Attachment() host.Attachment {
	return host.Attachment{Name: "circuit_breaker", Changes: b.answerChange, Extend: b.extend, ProcessMetrics: b.metrics}
}

// Breakers has the breakers of a program.
type Breakers struct {
	Deps

	mu     sync.Mutex
	boards map[boardID]*board // the replicas of a process share one, and it outlives their restarts
	shared *state.Store
	local  *state.Store
}

type boardID struct {
	process, by string
	store       *state.Store
}

func (b *Breakers) extend(p *config.Process) core.Extension {
	if !p.CircuitBreaker.Enabled() {
		return core.Extension{}
	}
	store := b.openStore()
	id := boardID{p.Name, p.CircuitBreaker.By, store}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.boards[id] == nil {
		log := b.Logger().With("process", p.Name)
		b.boards[id] = newBoard(storeOn(store, p.Name, id.by), b.Stores.Writer(), log, state.NewOwner(), p.CircuitBreaker)
	}
	b.boards[id].configure(p.CircuitBreaker)
	return core.Extension{Stage: b.boards[id].stage()}
}

// openStore returns the state store with its own health, or else one in memory.
func (b *Breakers) openStore() *state.Store {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shared == nil && b.StateConfig().State != nil {
		if store, err := b.Stores.State(); err == nil {
			b.shared = store.Separate("breaker")
		}
	}
	if b.shared == nil && b.local == nil {
		b.local = state.NewMemory()
	}
	return cmp.Or(b.shared, b.local)
}

// storeOf returns the store that the engines of a process use, if this program can reach it.
func (b *Breakers) storeOf(p *config.Process) (store, error) {
	if !p.CircuitBreaker.Enabled() {
		return nil, host.Errorf(errors.ErrUnsupported, "process %s has no circuit breaker: add circuit_breaker to its settings", p.Name)
	}
	cfg := b.StateConfig().State
	switch {
	case cfg != nil && cfg.Transport != "":
		if _, err := b.Stores.State(); err != nil {
			return nil, err
		}
	case p.Isolation == supervision.IsolationOS:
		return nil, host.Errorf(errors.ErrUnsupported, "the breakers of %s are in the memory of its child processes: set state.transport", p.Name)
	case b.Role() != host.RoleHost:
		return nil, host.Errorf(errors.ErrUnsupported, "the breakers of %s are in the memory of each host: use its REST API, or set state.transport", p.Name)
	}
	return storeOn(b.openStore(), p.Name, p.CircuitBreaker.By), nil
}
