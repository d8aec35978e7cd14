package host

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/processes"
)

const (
	expireInterval = 30 * time.Second

	// expireFailedEvent is the log event for expired rows that could not be deleted.
	expireFailedEvent = "state.not_swept"
)

// SQLDriver is a driver whose PostgreSQL database can keep the data of features.
type SQLDriver interface {
	// StoreDB returns a pool that lasts as long as the driver. It does not connect.
	StoreDB() pgsql.DB
}

// TablesOf returns the database of a transport without connecting, or nil for any other broker.
func (c *Connections) TablesOf(endpoint processes.Endpoint) (pgsql.DB, error) {
	kind, _ := c.transports.Find(c.effectiveURL(endpoint))
	if !kind.Traits.HostsTables {
		return nil, nil
	}
	driver, err := c.driverFor(endpoint)
	if err != nil {
		return nil, err
	}
	database, ok := driver.(SQLDriver)
	if !ok {
		return nil, core.Setupf("transport %s has no tables", endpoint.Name)
	}
	return database.StoreDB(), nil
}

// StoreDB returns nil unless the transport is a database.
func (s *Stores) StoreDB(cfg *config.Config, transport string) pgsql.DB {
	if transport == "" {
		return nil
	}
	driver, _ := s.StoreDriver(cfg, transport) // opening the store reports the error
	database, ok := driver.(SQLDriver)
	if !ok {
		return nil
	}
	return database.StoreDB()
}

// maintainState deletes the expired rows of the state store's tables until ctx ends.
func (s *Stores) maintainState(ctx context.Context) error {
	owner := state.NewOwner()
	var outage warn.Outage
	s.Poll(ctx, 0, nil, func() time.Duration {
		s.expireState(ctx, owner, &outage)
		return expireInterval
	})
	return nil
}

func (s *Stores) expireState(ctx context.Context, owner string, outage *warn.Outage) {
	cfg := s.StateConfig() // a reload can add the store
	if cfg.State == nil {
		return
	}
	db := s.StoreDB(cfg, cfg.State.Transport)
	if db == nil {
		return
	}
	store, err := s.State()
	if err != nil || !store.TakeTurn(ctx, "expiry", owner, expireInterval) {
		return
	}
	err = table.Expire(ctx, db)
	if err == nil {
		outage.Ended(s.Logger()).Info("state.swept")
	} else if ctx.Err() == nil {
		outage.Failed(s.Logger()).Warn(expireFailedEvent, "error", Masked(err))
	}
}
