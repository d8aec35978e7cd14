package postgres

import (
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	statetable "github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/tracking"
)

// StoreDB returns the pool on which a host keeps its stores. It is not for applications.
func (d *Driver) StoreDB() pgsql.DB { return dbOf(d).Stores }

// StateBackend supplies a host's state store, in the driver's schema. It is not for applications.
func (d *Driver) StateBackend(string, bool) state.Backend {
	return state.OnTables(statetable.Postgres{DB: d.StoreDB()})
}

// RecordStore supplies a host's tracking store, in the driver's schema. It is not for applications.
func (d *Driver) RecordStore(string) (store tracking.Store, release func() error) {
	return tracking.NewPostgresStore(d), func() error { return nil }
}
