package host

import (
	"context"
	"errors"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// sameEndpoint reports whether a transport is equal in two configs.
func sameEndpoint(a, b *config.Config, name string) bool {
	before, _ := FindEndpoint(a, name)
	after, _ := FindEndpoint(b, name)
	return before == after
}

// StoreSupplier is a driver whose server can hold the stores. Its methods do not contact the server. A server with
// tables ignores the prefixes.
type StoreSupplier interface {
	// StateBackend is closed by its caller. mayHoldQueue means that the server may also have a queue, so the store
	// must go on working while it is full.
	StateBackend(prefix string, mayHoldQueue bool) state.Backend
	// RecordStore returns a store, and the function that frees it.
	RecordStore(prefix string) (store tracking.Store, release func() error)
}

// HostsStores reports whether a driver is a StoreSupplier.
func HostsStores(driver core.Driver) bool {
	_, suppliesStores := driver.(StoreSupplier)
	return suppliesStores
}

// HostsStoresInMemory is HostsStores for a server without tables.
func HostsStoresInMemory(driver core.Driver) bool {
	_, hasTables := driver.(SQLDriver)
	return HostsStores(driver) && !hasTables
}

// StoreDriver returns the StoreSupplier of a transport of cfg, without waiting for the
// server. A reload does not close it.
func (s *Stores) StoreDriver(cfg *config.Config, name string) (core.Driver, error) {
	endpoint, _ := FindEndpoint(cfg, name)
	s.connections.drivers.pinned.Store(endpoint, true)
	driver, err := s.connections.driverFor(endpoint)
	if err != nil {
		return nil, err
	}
	if !HostsStores(driver) {
		return nil, core.Setupf("transport %s is not a Redis or PostgreSQL transport", name)
	}
	return driver, nil
}

// RecordStore returns the tracking store on a transport of StartupConfig, and the function that frees it.
func (s *Stores) RecordStore(transport, prefix string) (store tracking.Store, release func() error, err error) {
	server, err := s.StoreDriver(s.StartupConfig(), transport)
	if err != nil {
		return nil, nil, err
	}
	store, release = server.(StoreSupplier).RecordStore(prefix)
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
	server, err := core.Driver(nil), ErrEmbedded
	if store.Transport != "" {
		server, err = s.StoreDriver(store.Config, store.Transport)
	}
	database, hasTables := server.(SQLDriver)
	if hasTables {
		err = pgsql.Verify(ctx, database.StoreDB(), pgsql.Part(store.Name))
	}
	if err == nil {
		err = store.Check(ctx)
	}
	refused := state.IsRedisReply(err) || (secret.IsDenied(err) && !hasTables)
	switch {
	case errors.Is(err, ErrEmbedded):
		c.Add(store.Name, transport.SeverityInfo, "the "+store.Name+" store is in the host's memory",
			"a restart forgets it, and other hosts do not share it", "for several hosts, set "+store.Name+".transport to a Redis or PostgreSQL transport")
		return
	case refused && strings.Contains(err.Error(), "OOM "):
		c.Add(store.Name, transport.SeverityError, err.Error(), store.Outage, "raise maxmemory")
	case refused:
		c.Add(store.Name, transport.SeverityError, err.Error(), store.Outage, "connect to the primary, with the ACL listed in docs/reference/redis.md")
	case hasTables && (setuperr.Is(err) || pgsql.Code(err) != ""):
		c.Add(store.Name, transport.SeverityError, err.Error(), store.Outage, "prepare the database as docs/reference/postgres.md describes")
	case err != nil:
		c.Failed(store.Name, err, store.Outage)
		return
	default:
		c.Add(store.Name, transport.SeverityOK, "the "+store.Name+" store answers and permits its commands", "", "")
	}
	diagnoser, ok := server.(interface {
		DiagnoseServer(context.Context) []transport.Finding
	})
	if !ok {
		return
	}
	for _, f := range diagnoser.DiagnoseServer(ctx) {
		if f.Severity == transport.SeverityDataLoss {
			// That severity is reserved for the loss of jobs.
			f.Severity = transport.SeverityWarning
		}
		if f.Check != "memory" && f.Check != "connections" && !hasTables {
			f.Consequence = "if Redis loses keys, " + store.Loss
		}
		if f.Severity != transport.SeverityOK {
			c.Add(store.Name, f.Severity, "transport "+store.Transport+": "+f.Message, f.Consequence, f.Fix)
		}
	}
}
