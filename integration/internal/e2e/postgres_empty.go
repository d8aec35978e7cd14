package e2e

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// NewEmptyPostgres returns a Broker on the shared server, in a schema without tables.
func NewEmptyPostgres(t *testing.T) *Postgres {
	t.Helper()
	testenv.Transport(t, "postgres")
	server := postgresServers.Server(t, testsql.Postgres)
	return &Postgres{Server: server, DB: server.Empty(t)}
}
