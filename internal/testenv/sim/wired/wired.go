// Package wired is package sim for the tests above the features. Its programs are those of package wiring.
package wired

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/wiring"
)

// World attaches only the features that its field Features lists.
type World struct{ *sim.World }

// Host is a sim.Host with its whole program.
type Host struct {
	*sim.Host
	Service *wiring.Service
}

// New is sim.New.
func New(t testing.TB) *World { return wrap(sim.New(t)) }

func wrap(w *sim.World) *World {
	w.Build = func(cfg *config.Config, opts host.Options) (*sim.Service, error) {
		return build(cfg, wiring.Options{Options: opts})
	}
	return &World{w}
}

func build(cfg *config.Config, opts wiring.Options) (*sim.Service, error) {
	s, err := wiring.Build(cfg, opts)
	if err != nil {
		return nil, err
	}
	all := s.Attachments()
	if s.Role() != host.RoleClient && s.Stores.InFleet() {
		store, _ := s.Stores.State() // Build has opened it.
		store.SetHosts(nil)          // Without the feature fleet, nothing lists the hosts.
	}
	return &sim.Service{Roles: s.Roles, Parts: []any{s, all}}, nil
}

// attachment undoes for the fleet what build has done.
func attachment(s *sim.Service, a host.Attachment) host.Attachment {
	if a.Name == "fleet" {
		return sim.Part[*wiring.Service](s).Fleet.Attachment()
	}
	return a
}

// Open returns a program outside a world, with some features.
func Open(cfg *config.Config, opts wiring.Options, features []sim.Feature) (*wiring.Service, error) {
	s, err := build(cfg, opts)
	if err != nil {
		return nil, err
	}
	return sim.Part[*wiring.Service](s), s.Attach(features...)
}

// Run is sim.Run.
func Run(t *testing.T, test func(*testing.T, *World)) {
	t.Helper()
	sim.Run(t, func(t *testing.T, w *sim.World) { test(t, wrap(w)) })
}

// RunOnEitherStore is sim.RunOnEitherStore.
func RunOnEitherStore(t *testing.T, test func(*testing.T, *World)) {
	t.Helper()
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) { test(t, wrap(w)) })
}

// Open is that of sim.World.
func (w *World) Open(p sim.Program) *wiring.Service {
	return sim.Part[*wiring.Service](w.World.Open(p))
}

// OpenForTest is that of sim.World.
func (w *World) OpenForTest(p sim.Program) *wiring.Service {
	return sim.Part[*wiring.Service](w.World.OpenForTest(p))
}

// Start is that of sim.World.
func (w *World) Start(p sim.Program) *Host {
	h := w.World.Start(p)
	return &Host{Host: h, Service: sim.Part[*wiring.Service](h.Service)}
}

// All attaches the features that every program has.
func All(s *sim.Service) (host.Attachment, error) {
	for _, a := range sim.Part[[]host.Attachment](s) {
		s.Features.Attach(attachment(s, a))
	}
	return host.Attachment{}, nil
}

// Named returns the features whose attachments have some names.
func Named(names ...string) (features []sim.Feature) {
	for _, name := range names {
		features = append(features, func(s *sim.Service) (host.Attachment, error) {
			all := sim.Part[[]host.Attachment](s)
			i := slices.IndexFunc(all, func(a host.Attachment) bool { return a.Name == name })
			if i < 0 {
				return host.Attachment{}, fmt.Errorf("no feature is named %s", name)
			}
			return attachment(s, all[i]), nil
		})
	}
	return features
}

// Extra attaches an optional part.
func Extra(extra wiring.Extra) sim.Feature {
	return func(s *sim.Service) (host.Attachment, error) { return extra(sim.Part[*wiring.Service](s)) }
}
