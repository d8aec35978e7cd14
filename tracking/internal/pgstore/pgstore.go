// Package pgstore keeps tracked jobs in the PostgreSQL tables of migration 006_tracking.sql.
//
// A writer reads entries without a lock, edits them in Go, and sends one transaction in one round trip:
//
//	take the write lock
//	append a row to consumer_tracking_writes, unless an entry has changed since the read
//	if it was appended, change the jobs, logs, terms and stale messages
//	commit, which frees the lock
//	wait for the disk
//
// There is one write lock, so writers cannot deadlock, and they commit in the order of their sequence
// numbers and event positions. A reader therefore never passes a row that commits later. No writer
// holds the lock while it edits or waits for the disk, and readers do not take it.
package pgstore

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// Store is a storage.Backend.
type Store struct {
	db          pgsql.DB
	writeFailed atomic.Bool // see endStalledWriter
}

var _ storage.Backend = (*Store)(nil)

// New returns a store on a pool, which stays the caller's.
func New(db pgsql.DB) *Store { return &Store{db: db} }

// Headroom is constant, because PostgreSQL does not tell its free space. A full disk fails the writes.
func (*Store) Headroom(context.Context) (bytes int64, full bool, err error) {
	return 64 << 20, false, nil
}

// Check returns a *core.SetupError for a missing migration or permission.
func (s *Store) Check(ctx context.Context) error {
	err := pgsql.Verify(ctx, s.db, pgsql.Tracking)
	if err != nil {
		return err
	}
	return pgsql.Run(ctx, s.db, pgsql.Exec("DELETE FROM {schema}.consumer_tracking_jobs WHERE false")) // a standby refuses it
}

// Addresses implements storage.Backend.
func (s *Store) Addresses() []string { return []string{AddressOf(s.db)} }

// AddressOf returns the server of a pool. Its databases have their outages together.
func AddressOf(db pgsql.DB) string {
	address := db.Address()
	server := address[:max(strings.LastIndexByte(address, '/'), 0)]
	return "postgres://" + strings.Replace(server, "localhost:", "127.0.0.1:", 1)
}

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
