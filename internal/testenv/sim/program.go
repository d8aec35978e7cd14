package sim

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

var transports = transport.Set{
	{Name: "memory", Schemes: []string{"memory"}},
	{Name: "keyed", Schemes: []string{"keyed"}, Traits: transport.Traits{Keyed: true}},
}

// Program says how one client or host differs from the others. Each field that is not set takes
// its value from the World.
type Program struct {
	Role     host.Role
	Registry *core.Registry
	Features []Feature

	Config *config.Config       // replaces World.Config, and is used as it is
	Edit   func(*config.Config) // changes the parsed World.Config

	// Machine is its host name.
	Machine string

	// Processes names those that a host runs. The default is all.
	Processes []string

	// Drivers is keyed by transport name. The default is a new client of each broker.
	Drivers map[string]core.Driver
	State   state.Backend
	Records tracking.Store
}

// Open returns the service of a program. The caller closes it.
func (w *World) Open(p Program) *Service {
	w.T.Helper()
	if p.Config == nil {
		p.Config = w.parseConfig(p)
	}
	if p.Features == nil {
		p.Features = w.Features
	}
	if p.Drivers == nil {
		p.Drivers = map[string]core.Driver{}
		for name, broker := range w.brokers {
			p.Drivers[name] = Connect(broker)
		}
	}
	service, err := w.Build(p.Config, host.Options{
		Role: p.Role, Machine: p.Machine, Registry: p.Registry, Transports: transports, Drivers: p.Drivers,
		StateBackend: cmp.Or[state.Backend](p.State, w.State), Logger: slog.New(slog.NewTextHandler(&w.Log, nil)),
	})
	testenv.Must(w.T, err)
	testenv.Must(w.T, service.Attach(p.Features...))
	return service
}

// OpenRoles returns a program without features.
func OpenRoles(cfg *config.Config, opts host.Options) (*Service, error) {
	roles, err := host.Open(cfg, opts)
	return &Service{Roles: roles}, err
}

// OpenForTest is Open for a service that is closed when the test ends.
func (w *World) OpenForTest(p Program) *Service {
	w.T.Helper()
	service := w.Open(p)
	w.T.Cleanup(service.Close)
	return service
}

func (w *World) parseConfig(p Program) *config.Config {
	w.T.Helper()
	cfg, err := config.Parse("consumer.yaml", []byte(w.Config), config.Options{Transports: transports})
	testenv.Must(w.T, err)
	if cfg.State != nil {
		cfg.State.Transport = "shared" // an idle host does not poll a store that it takes for its own memory
	}
	if cfg.Tracking != nil {
		cfg.Tracking.Store = cmp.Or(p.Records, w.Records)
	}
	if p.Edit != nil {
		p.Edit(cfg)
	}
	return cfg
}

// Host is a program that runs processes of its config.
type Host struct {
	*host.Host
	Service *Service
	// Shutdown starts a graceful shutdown, and does not wait for it.
	Shutdown context.CancelFunc

	stopped chan struct{}
}

// Start runs a host. The test fails if the host stops before it is asked to.
func (w *World) Start(p Program) *Host {
	w.T.Helper()
	p.Role = host.RoleHost
	service := w.Open(p)
	picked := slices.Clone(service.Config().Processes)
	if p.Processes != nil {
		picked = slices.DeleteFunc(picked, func(process *config.Process) bool { return !slices.Contains(p.Processes, process.Name) })
	}
	runner, err := service.Runner.NewHost(picked, host.RunOptions{})
	testenv.Must(w.T, err)
	ctx, shutdown := context.WithCancel(w.hostsCtx)
	h := &Host{Host: runner, Service: service, Shutdown: shutdown, stopped: make(chan struct{})}
	w.hosts.Go(func() {
		defer close(h.stopped)
		defer service.Close()
		err := runner.Run(ctx)
		if ctx.Err() == nil {
			w.T.Errorf("a host stopped by itself: %v", err)
		}
	})
	return h
}

// Stop shuts the host down and waits for that.
func (h *Host) Stop() {
	h.Shutdown()
	<-h.stopped
}

// Extending returns a feature that adds an extension to every process.
func Extending(extend func(*config.Process) core.Extension) Feature {
	return func(*Service) (host.Attachment, error) { return host.Attachment{Extend: extend}, nil }
}
