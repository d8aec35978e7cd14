package testsql

import (
	"testing"

	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// PostgresKinds are the servers that the PostgreSQL transport and stores must work with.
var PostgresKinds = []Kind{Postgres, NewestPostgres, PgBouncer}

// EachPostgres runs a subtest on a new server of each of PostgresKinds.
func EachPostgres(t *testing.T, test func(*testing.T, *Server)) {
	for _, kind := range PostgresKinds {
		t.Run(string(kind), func(t *testing.T) { test(t, Start(t, kind)) })
	}
}

// TransportURL returns the URL of a new schema with the tables of the transport and the stores.
func (s *Server) TransportURL(t testing.TB) string {
	t.Helper()
	testserver.Admit(t)
	url, err := s.Create()
	if err != nil {
		t.Fatal(err)
	}
	db, err := pgxdb.Open(url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = pgmigrate.Migrate(t.Context(), db)
	if err != nil {
		t.Fatal(err)
	}
	return url
}

// Tables returns a pool for a new TransportURL.
func (s *Server) Tables(t testing.TB) *pgxdb.DB {
	t.Helper()
	return OpenTables(t, s.TransportURL(t))
}

// OpenTables returns a pool that lasts until the test ends.
func OpenTables(t testing.TB, url string) *pgxdb.DB {
	t.Helper()
	db, err := pgxdb.Open(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}
