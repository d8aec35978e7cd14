package state

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

// OnTables returns the Backend for the tables of PostgreSQL or of memory. The DB stays the caller's.
func OnTables(db table.DB) Backend { return tableBackend{db} }

type tableBackend struct{ db table.DB }

func (b tableBackend) Tables() table.DB { return b.db }

func (tableBackend) Close() error { return nil }

// HasTables reports whether features must use Update and Query. Otherwise they use Run.
func (s *Store) HasTables() bool { return s.tables != nil }

// Update applies rules in one transaction. Errors match core.ErrUnavailable. After an error, the
// transaction may have been committed.
func (s *Store) Update(ctx context.Context, rules func(*table.Tx)) error {
	return s.call(ctx, func(ctx context.Context) error {
		return s.tables.Transact(ctx, func(tx *table.Tx) {
			if tx.HasSQL() && isImpatient(ctx) {
				tx.Queue(pgsql.LimitLockWait(lockPatience))
			}
			rules(tx)
		})
	})
}

// Query is Update for rules with a result, which is zero after an error.
func Query[T any](ctx context.Context, s *Store, rules func(*table.Tx) T) (none T, err error) {
	var result T
	err = s.Update(ctx, func(tx *table.Tx) { result = rules(tx) })
	if err != nil {
		return none, err
	}
	return result, nil
}

type extraTimeKey struct{}

// WithExtraTime lets the calls with a context take longer than usual, for work that cannot be split.
func WithExtraTime(ctx context.Context, extra time.Duration) context.Context {
	return context.WithValue(ctx, extraTimeKey{}, extra)
}

func extraTime(ctx context.Context) time.Duration {
	extra, _ := ctx.Value(extraTimeKey{}).(time.Duration)
	return extra
}

// HasSQL reports whether the tables are in PostgreSQL.
func (s *Store) HasSQL() bool {
	_, isPostgres := s.tables.(table.Postgres)
	return isPostgres
}
