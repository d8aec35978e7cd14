// Package pgstore keeps tracked jobs in PostgreSQL, one row for each record; see package pgrecord.
//
// A writer reads entries without a lock, edits them in Go, and sends one transaction in one round trip.
// That changes the rows which are still as they were read, and appends one row with their events and the
// changes to the counts. So writers share no lock, and wait only for a writer of the same job.
//
// Readers of events and the maintenance loop of each host collect the appended rows; see collect.sql.
package pgstore

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// Store is a recordstore.Backend.
type Store struct {
	db  pgsql.DB
	log logBounds
	// needsTrim says that the log has grown.
	needsTrim atomic.Bool
}

var _ recordstore.Backend = (*Store)(nil)

// New returns a store on a pool, which stays the caller's.
func New(db pgsql.DB) *Store { return &Store{db: db} }

// Headroom is constant, because PostgreSQL does not tell its free space. A full disk fails the writes.
func (*Store) Headroom(context.Context) (bytes int64, full bool, err error) {
	return 64 << 20, false, nil
}

// ServerMemory is nil, because the records are on disk.
func (*Store) ServerMemory() recordstore.ServerMemory { return nil }

// Check returns a *core.SetupError for a missing migration or permission.
func (s *Store) Check(ctx context.Context) error {
	err := pgsql.Verify(ctx, s.db, pgsql.Tracking)
	if err != nil {
		return err
	}
	var grant string
	refusedByStandby := pgsql.Exec("DELETE FROM {schema}.consumer_tracking_records WHERE false")
	table := pgsql.Qualify(s.db.Schema(), "consumer_tracking_records")
	err = pgsql.Run(ctx, s.db, refusedByStandby, pgsql.Exec(selectMissingGrant, table).Into(&grant))
	if err == nil && grant != "" {
		return fmt.Errorf("no record can be written without %s", grant)
	}
	return err
}

// selectMissingGrant finds a function that an index of the table $1 calls at each write, and that this user may not execute.
const selectMissingGrant = `SELECT format('GRANT EXECUTE ON FUNCTION %s TO %I', refobjid::regprocedure, current_user)
	FROM pg_index JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = indexrelid AND refclassid = 'pg_proc'::regclass
	WHERE indrelid = $1::text::regclass AND NOT has_function_privilege(refobjid, 'EXECUTE') LIMIT 1`

// FieldIndexes is nil, because the server keeps its own.
func (*Store) FieldIndexes() recordstore.FieldIndexes { return nil }

// Database implements recordstore.Backend.
func (s *Store) Database() recordstore.Database { return s }

// Name leaves out the schema, which one program may name and another take from its role.
func (*Store) Name() string { return "PostgreSQL" }

// Location implements recordstore.Backend.
func (s *Store) Location() string { return s.db.Address() + "/" + s.db.Schema() }

// eachRow returns a statement that scans each row into dest, and then calls visit.
func eachRow(statement pgsql.Statement, dest []any, visit func()) pgsql.Statement {
	statement.Each = func(row pgsql.Row) error {
		err := row.Scan(dest...)
		if err == nil {
			visit()
		}
		return err
	}
	return statement
}
