package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Stores has the state store. It opens that on first use, and finds the servers of all stores.
type Stores struct {
	*Settings
	connections *Connections
	backend     state.Backend // see Options.StateBackend
	writer      *writer.Writer
	writeErrors writeerr.Journal
	// latestTurn is closed when the next poll may begin.
	latestTurn atomic.Pointer[<-chan struct{}]
	// memoryFleet is the FleetStore of a host without a state section.
	memoryFleet func() *state.Store

	mu    sync.Mutex
	store *state.Store
	fleet *state.Store // see FleetStore
}

func newStores(settings *Settings, connections *Connections, backend state.Backend) *Stores {
	return &Stores{Settings: settings, connections: connections, backend: backend, writer: writer.New(), memoryFleet: sync.OnceValue(state.NewMemory)}
}

func (s *Stores) attachment() Attachment {
	return Attachment{Name: "state", Verify: s.verifyState, Run: s.maintainState, Diagnose: s.diagnoseState, Metrics: s.metrics, Finish: s.finish}
}

func (s *Stores) metrics() []Metric {
	store := s.opened()
	if store == nil {
		return nil
	}
	up := Metric{Name: "consumer_state_up", Help: "Whether the latest call to the state store succeeded."}
	return []Metric{up.IsTrue(store.IsAvailable())}
}

func (s *Stores) finish(ctx context.Context) error {
	if store := s.opened(); store != nil {
		return store.Drain(ctx)
	}
	return s.writer.Close(ctx)
}

func (s *Stores) close() {
	if store := s.opened(); store != nil {
		closeQuietly(store)
	}
}

// Writer returns the writer of the state store, or of what stands in for it. It makes its last writes after the features.
func (s *Stores) Writer() *writer.Writer { return s.writer }

func (s *Stores) opened() *state.Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.store
}

// State returns the state store without waiting for its server.
func (s *Stores) State() (*state.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store == nil {
		backend, err := s.openStateBackend()
		if err != nil {
			return nil, err
		}
		s.store = state.NewWithWriter(backend, s.writer, s.Logger())
		s.writeErrors.Watch(s.store, "state")
	}
	return s.store, nil
}

// HostsState is State, unless the hosts would not see what this program writes to it. Its errors name
// the feature, in the plural.
func (s *Stores) HostsState(feature string) (*state.Store, error) {
	cfg := s.StateConfig()
	switch {
	case cfg.State == nil && cfg.Path == "":
		return nil, Errorf(errors.ErrUnsupported, "%s need a state store: add consumer.WithState or consumer.WithMemoryState", feature)
	case cfg.State == nil:
		return nil, Errorf(errors.ErrUnsupported, "%s need a state store: add state: {transport: NAME} with a Redis or PostgreSQL transport to the config", feature)
	case cfg.State.Transport == "" && cfg.Path != "" && s.Role() != RoleHost && s.backend == nil:
		return nil, Errorf(ErrEmbedded, "the state store is in the host's memory: use that host's REST API, or set state.transport")
	}
	return s.State()
}

// FleetStore returns the store for heartbeats, instructions and history. Its errors never delay a
// job. shared is false if it is in the memory of this host, as it is without a state section. The
// error wraps errors.ErrUnsupported if there is no such store for this program. A reload can
// add a state store, so callers must not keep the result.
func (s *Stores) FleetStore() (store *state.Store, shared bool, err error) {
	cfg := s.StateConfig().State
	shared = cfg != nil && cfg.Transport != ""
	switch {
	case cfg != nil && cfg.NoFleet:
		return nil, false, Errorf(errors.ErrUnsupported, "fleet data is turned off by state.fleet: false or consumer.WithoutFleet")
	case !shared && s.Role() != RoleHost && s.backend == nil:
		return nil, false, Errorf(errors.ErrUnsupported, "hosts share no state store: add state: {transport: NAME} with a Redis or PostgreSQL transport to the config")
	case cfg != nil:
		store, err = s.State()
		if err != nil {
			return nil, false, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if store == nil {
		return s.memoryFleet(), false, nil
	}
	if s.fleet == nil {
		s.fleet = store.Separate("fleet")
		s.writeErrors.Watch(s.fleet, "state")
	}
	return s.fleet, shared, nil
}

// InFleet reports whether other services can reach the store that FleetStore returns.
func (s *Stores) InFleet() bool {
	cfg := s.StateConfig().State
	return cfg != nil && !cfg.NoFleet && (cfg.Transport != "" || s.backend != nil)
}

func (s *Stores) openStateBackend() (state.Backend, error) {
	cfg := s.StateConfig()
	switch {
	case cfg.State == nil:
		return nil, core.Setupf("no state store is configured")
	case s.backend != nil:
		return s.backend, nil
	case cfg.State.Transport == "":
		return state.NewMemoryBackend(), nil
	}
	server, err := s.server(cfg, cfg.State.Transport)
	if err != nil {
		return nil, err
	}
	// Two URLs can name one server, so any queue on such a broker counts.
	mayHoldQueue := slices.ContainsFunc(cfg.Processes, func(p *config.Process) bool {
		return storeserver.FamilyOf(s.connections.given[p.Transport]) == server.Family() || p.Traits.HostsStores
	})
	return server.State(cfg.State.Prefix, mayHoldQueue), nil
}

// WithState builds an extension on the state store. If a reload has added a store that cannot be
// opened, the extension makes every job wait, as during an outage.
func (s *Stores) WithState(build func(*state.Store) core.Extension) core.Extension {
	store, err := s.State()
	if err != nil {
		return core.Extension{Stage: &core.Stage{Admit: func(context.Context, []*core.Ticket) error { return err }}}
	}
	return build(store)
}

// verifyState checks that the server is prepared for the store, and permits its commands.
func (s *Stores) verifyState(ctx context.Context) error {
	cfg := s.StateConfig()
	if cfg.State == nil {
		return nil
	}
	store, err := s.State()
	if err != nil {
		return err
	}
	if cfg.State.Transport != "" {
		if server, _ := s.server(cfg, cfg.State.Transport); server != nil { // State has reported an error.
			err = server.Verify(ctx, "state")
		}
	}
	if err == nil {
		err = store.CheckACL(ctx)
	}
	if err != nil {
		return fmt.Errorf("state store: %w", err)
	}
	return nil
}

func (s *Stores) diagnoseState(ctx context.Context, c *Checkup) {
	cfg := s.StateConfig()
	if cfg.State == nil {
		return
	}
	s.DiagnoseStore(ctx, c, StoreCheck{
		Name: "state", Config: cfg, Transport: cfg.State.Transport,
		Outage: "jobs with idempotency or a limit, unique jobs and schedules wait or fail",
		Loss:   "duplicates can run, and limits and schedules start again",
		Check: func(ctx context.Context) error {
			store, err := s.State()
			if err != nil {
				return err
			}
			if err := store.Check(ctx); err != nil {
				return err
			}
			return store.CheckACL(ctx)
		},
	})
}
