// Package storeserver is the contract of a driver whose server can also hold the state store and the job records.
package storeserver

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// Server supplies and checks the stores on the server of a driver. Only the methods with a context contact the server.
type Server interface {
	// Family is the name of the driver's transport, such as "redis".
	Family() string
	// UsesPrefix reports whether stores with different prefixes are apart. Otherwise the server ignores a prefix.
	UsesPrefix() bool

	// State returns a backend, which the caller closes. mayHoldQueue means that the server may also have a queue, so
	// the store must go on working while it is full.
	State(prefix string, mayHoldQueue bool) state.Backend
	// Records returns a store, and the function that frees it.
	Records(prefix string) (store tracking.Store, release func() error)

	// Verify checks what must have been prepared for the store "state" or "tracking".
	Verify(ctx context.Context, store string) error
	// Remedy returns the fix for an error with which the server has refused a store, and "" for any other error.
	Remedy(error) string
	// Diagnose checks the server's settings. loss is the consequence if the store loses data.
	Diagnose(ctx context.Context, loss string) []transport.Finding
}

// Of returns nil unless the server of a driver can hold the stores.
func Of(driver core.Driver) Server {
	supplier, ok := driver.(interface{ StoreServer() Server })
	if !ok {
		return nil
	}
	return supplier.StoreServer()
}

// FamilyOf returns the Family of a driver's Server, or "" if it has none.
func FamilyOf(driver core.Driver) string {
	server := Of(driver)
	if server == nil {
		return ""
	}
	return server.Family()
}
