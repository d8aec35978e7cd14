package testsql

import (
	"errors"
	"os/exec"
	"testing"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Start runs a server until the test ends. MariaDB belongs to the full tier.
func Start(t testing.TB, kind Kind) *Server {
	t.Helper()
	testenv.NotShort(t)
	if kind == MariaDB {
		testenv.Full(t)
	}
	s, err := Run(kind)
	if errors.Is(err, exec.ErrNotFound) {
		testserver.Missing(t, string(kind), err.Error()+": install the Debian packages postgresql and mariadb-server")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Each runs a subtest on a new server of each kind.
func Each(t *testing.T, test func(*testing.T, *Server)) {
	for _, kind := range []Kind{Postgres, MariaDB} {
		t.Run(string(kind), func(t *testing.T) { test(t, Start(t, kind)) })
	}
}

// DB is a schema that belongs to one test.
type DB struct {
	*database.DB
	URL string
	t   testing.TB
}

// Empty returns a new schema without tables.
func (s *Server) Empty(t testing.TB) DB {
	t.Helper()
	url, err := s.Create()
	if err != nil {
		t.Fatal(err)
	}
	db, err := s.Open(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return DB{db, url, t}
}

// Migrated returns a new schema with all tables.
func (s *Server) Migrated(t testing.TB) DB {
	t.Helper()
	db := s.Empty(t)
	if err := db.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return db
}

// Exec runs a statement with ? placeholders.
func (db DB) Exec(query string, args ...any) {
	db.t.Helper()
	if _, err := db.Pool.Exec(db.Dialect.Bind(query), args...); err != nil {
		db.t.Fatal(err)
	}
}

// Column returns the values of a query with one column.
func (db DB) Column(query string) (values []string) {
	db.t.Helper()
	rows, err := db.Pool.Query(query)
	if err != nil {
		db.t.Fatal(err)
	}
	for rows.Next() {
		var value string
		err = errors.Join(err, rows.Scan(&value))
		values = append(values, value)
	}
	if err := errors.Join(err, rows.Err()); err != nil {
		db.t.Fatal(err)
	}
	return values
}

// IsEmpty reports whether a table has no rows.
func (db DB) IsEmpty(table string) bool {
	db.t.Helper()
	return len(db.Column("SELECT 1 FROM "+table+" LIMIT 1")) == 0
}
