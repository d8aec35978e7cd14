package postgres

import (
	"context"

	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/state"
	statetable "github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/doctor"
)

// StoreDB returns the pool on which a host keeps its stores. It is not for applications.
func (d *Driver) StoreDB() pgsql.DB { return dbOf(d).Stores }

// StoreServer supplies a host's stores, in the driver's schema. It is not for applications.
func (d *Driver) StoreServer() storeserver.Server { return storeServer{d} }

type storeServer struct{ driver *Driver }

func (storeServer) Family() string { return "postgres" }

func (storeServer) UsesPrefix() bool { return false }

func (s storeServer) State(string, bool) state.Backend {
	return state.OnTables(statetable.Postgres{DB: s.driver.StoreDB()})
}

func (s storeServer) Records(string) (store tracking.Store, release func() error) {
	return tracking.NewPostgresStore(s.driver), func() error { return nil }
}

// Verify checks the store's tables and grants.
func (s storeServer) Verify(ctx context.Context, store string) error {
	return pgsql.Verify(ctx, s.driver.StoreDB(), pgsql.Part(store))
}

func (storeServer) Remedy(err error) string {
	if setuperr.Is(err) || pgsql.Code(err) != "" {
		return "prepare the database as docs/reference/postgres.md describes"
	}
	return ""
}

// Diagnose checks the durability and upkeep of the database.
func (s storeServer) Diagnose(ctx context.Context, _ string) []transport.Finding {
	return doctor.DiagnoseStores(ctx, dbOf(s.driver), s.driver.doctorLimits)
}
