package host

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// sameEndpoint reports whether a transport is equal in two configs.
func sameEndpoint(a, b *config.Config, name string) bool {
	before, _ := FindEndpoint(a, name)
	after, _ := FindEndpoint(b, name)
	return before == after
}

// StoreDriver returns the driver of a transport of cfg that can hold stores, without waiting for the
// server. A reload does not close it.
func (s *Stores) StoreDriver(cfg *config.Config, name string) (core.Driver, error) {
	endpoint, _ := FindEndpoint(cfg, name)
	s.connections.drivers.pinned.Store(endpoint, true)
	driver, err := s.connections.driverFor(endpoint)
	if err != nil {
		return nil, err
	}
	if storeserver.Of(driver) == nil {
		return nil, core.Setupf("transport %s is not a Redis or PostgreSQL transport", name)
	}
	return driver, nil
}

func (s *Stores) server(cfg *config.Config, name string) (storeserver.Server, error) {
	driver, err := s.StoreDriver(cfg, name)
	return storeserver.Of(driver), err
}

// RecordStore returns the tracking store on a transport of StartupConfig, and the function that frees it.
func (s *Stores) RecordStore(transport, prefix string) (store tracking.Store, release func() error, err error) {
	server, err := s.server(s.StartupConfig(), transport)
	if err != nil {
		return nil, nil, err
	}
	store, release = server.Records(prefix)
	return store, release, nil
}

// StoreCheck describes a feature's store to DiagnoseStore.
type StoreCheck struct {
	// Name is the name of the store's config section, and of its part of the SQL schema.
	Name         string
	Config       *config.Config
	Transport    string                      // "" = memory
	Check        func(context.Context) error // tests the connection and the permissions
	Outage, Loss string                      // the consequences of an outage and of lost data
}

// DiagnoseStore checks a store's connection and permissions, and the settings of its server.
func (s *Stores) DiagnoseStore(ctx context.Context, c *Checkup, store StoreCheck) {
	server, err := storeserver.Server(nil), ErrEmbedded
	if store.Transport != "" {
		server, err = s.server(store.Config, store.Transport)
	}
	if err == nil {
		err = server.Verify(ctx, store.Name)
	}
	if err == nil {
		err = store.Check(ctx)
	}
	switch {
	case err == nil:
		c.Add(store.Name, transport.SeverityOK, "the "+store.Name+" store answers and permits its commands", "", "")
	case errors.Is(err, ErrEmbedded):
		c.Add(store.Name, transport.SeverityInfo, "the "+store.Name+" store is in the host's memory",
			"a restart forgets it, and other hosts do not share it", "for several hosts, set "+store.Name+".transport to a Redis or PostgreSQL transport")
		return
	case server != nil && server.Remedy(err) != "":
		c.Add(store.Name, transport.SeverityError, err.Error(), store.Outage, server.Remedy(err))
	default:
		c.Failed(store.Name, err, store.Outage)
		return
	}
	for _, f := range server.Diagnose(ctx, store.Loss) {
		if f.Severity == transport.SeverityDataLoss {
			// That severity is reserved for the loss of jobs.
			f.Severity = transport.SeverityWarning
		}
		if f.Severity != transport.SeverityOK {
			c.Add(store.Name, f.Severity, "transport "+store.Transport+": "+f.Message, f.Consequence, f.Fix)
		}
	}
}
