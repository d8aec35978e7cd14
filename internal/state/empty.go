package state

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

// Most hosts use few of the features that they poll for. So on PostgreSQL, the most frequent poll also finds out
// which of their tables are empty, in the same statement.

// emptyFor outlasts the time between two calls of PollValue.
const emptyFor = 600 * time.Millisecond

// emptyTables is safe for concurrent use.
type emptyTables struct {
	mu sync.Mutex
	// seenAt has each table that a feature has asked about. The time is zero unless it was empty at the latest poll.
	seenAt map[string]time.Time
	// refusedAt is when a missing table or permission last failed the statement.
	refusedAt time.Time
}

// WasEmpty reports whether a table had no row a moment ago, and how long ago that was. It makes no call.
func (s *Store) WasEmpty(tableName string) (age time.Duration, wasEmpty bool) {
	e := &s.empty
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.seenAt == nil {
		e.seenAt = map[string]time.Time{}
	}
	at, isKnown := e.seenAt[tableName]
	if !isKnown {
		e.seenAt[tableName] = time.Time{}
	}
	age = time.Since(at)
	return age, age < emptyFor
}

// PollValue runs an SQL query for one value, which is NULL without a row. It also updates WasEmpty. It needs HasSQL.
func (s *Store) PollValue(ctx context.Context, query string, value any) error {
	return s.call(ctx, func(ctx context.Context) error {
		names := s.empty.asked()
		err := s.pollWith(ctx, query, value, names)
		if len(names) > 0 && isErrorReply(err) {
			s.empty.noteRefusal()
			return s.pollWith(ctx, query, value, nil)
		}
		return err
	})
}

func (s *Store) pollWith(ctx context.Context, query string, value any, names []string) error {
	sql := "SELECT (" + query + ")"
	hasRows := make([]bool, len(names))
	results := []any{value}
	for i, name := range names {
		sql += ", EXISTS (SELECT FROM " + pgsql.SchemaPrefix + name + ")"
		results = append(results, &hasRows[i])
	}
	began := time.Now()
	err := pgsql.Read(ctx, s.tables.(table.Postgres).DB, pgsql.Exec(sql).Into(results...))
	s.empty.mu.Lock()
	defer s.empty.mu.Unlock()
	for i, name := range names {
		s.empty.seenAt[name] = began
		if err != nil || hasRows[i] {
			s.empty.seenAt[name] = time.Time{}
		}
	}
	return err
}

func (e *emptyTables) asked() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.refusedAt) < time.Minute {
		return nil
	}
	return slices.Sorted(maps.Keys(e.seenAt))
}

func (e *emptyTables) noteRefusal() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refusedAt = time.Now()
}
