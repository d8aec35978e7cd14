package tracking

import (
	"testing"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// onTables stands in for the PostgreSQL driver.
type onTables struct{ db pgsql.DB }

func (d onTables) StoreDB() pgsql.DB { return d.db }

func TestPostgresStore(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		testStore(t, func(t *testing.T) Store { return NewPostgresStore(onTables{server.Tables(t)}) })
	})
}
