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
// which of their tables are empty, in the same statement. A host that listens for announcements skips most of those polls.

const (
	// emptyFor outlasts the time between two calls of PollTime.
	emptyFor = 600 * time.Millisecond
	// announcedFor is how long a listening host trusts a result. An announcement can be lost with its connection.
	announcedFor = 5 * time.Second
)

// frequentPoll is safe for concurrent use.
type frequentPoll struct {
	mu sync.Mutex
	// isEmpty has each table that a feature has asked about.
	isEmpty map[string]bool
	value   *time.Time
	// The result was read at readAt, after that many announcements, and was last known to hold at confirmedAt.
	readAt, confirmedAt time.Time
	announcements       int64
	// refusedAt is when a missing table or permission last failed the statement.
	refusedAt time.Time
}

// WasEmpty reports whether a table had no row a moment ago, and how long ago that was. It makes no call. A first row
// that comes without table.Tx.Announce may be missed for 5 s.
func (s *Store) WasEmpty(tableName string) (age time.Duration, wasEmpty bool) {
	p := &s.poll
	p.mu.Lock()
	defer p.mu.Unlock()
	isEmpty, isKnown := p.isEmpty[tableName]
	if p.isEmpty == nil {
		p.isEmpty = map[string]bool{}
	}
	if !isKnown {
		p.isEmpty[tableName] = false
		p.readAt = time.Time{}
	}
	var emptyAt time.Time
	if isEmpty {
		emptyAt = p.confirmedAt
	}
	age = time.Since(emptyAt)
	return age, age < emptyFor
}

// PollTime runs an SQL query for one time, which is nil without a row. It also updates WasEmpty. It needs HasSQL. A
// program has one such query, and each change of its result must call table.Tx.Announce.
func (s *Store) PollTime(ctx context.Context, query string) (value *time.Time, _ error) {
	db := s.tables.(table.Postgres).DB
	var announcements int64
	var isListening bool
	if listener, ok := db.(pgsql.Listener); ok {
		announcements, isListening = listener.Announcements()
	}
	_, isDown := s.Outage()
	if isListening && !isDown && s.poll.confirm(announcements, &value) {
		return value, nil
	}
	err := s.call(ctx, func(ctx context.Context) (err error) {
		names := s.poll.asked()
		value, err = s.poll.read(ctx, db, query, names, announcements)
		if len(names) > 0 && isErrorReply(err) {
			s.poll.noteRefusal()
			value, err = s.poll.read(ctx, db, query, nil, announcements)
		}
		return err
	})
	return value, err
}

// confirm reports whether the latest result still holds, and then sets value.
func (p *frequentPoll) confirm(announcements int64, value **time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	holds := announcements == p.announcements && time.Since(p.readAt) < announcedFor
	if holds {
		p.confirmedAt = time.Now()
		*value = p.value
	}
	return holds
}

func (p *frequentPoll) read(ctx context.Context, db pgsql.DB, query string, names []string, announcements int64) (value *time.Time, _ error) {
	sql := "SELECT (" + query + ")"
	hasRows := make([]bool, len(names))
	results := []any{&value}
	for i, name := range names {
		sql += ", EXISTS (SELECT FROM " + pgsql.SchemaPrefix + name + ")"
		results = append(results, &hasRows[i])
	}
	began := time.Now()
	err := pgsql.Read(ctx, db, pgsql.Exec(sql).Into(results...))
	p.mu.Lock()
	defer p.mu.Unlock()
	for name := range p.isEmpty {
		i := slices.Index(names, name)
		p.isEmpty[name] = err == nil && i >= 0 && !hasRows[i]
	}
	if err != nil {
		p.readAt = time.Time{}
		return nil, err
	}
	p.value = value
	p.readAt = began
	p.confirmedAt = began
	p.announcements = announcements
	return value, nil
}

func (p *frequentPoll) asked() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.refusedAt) < time.Minute {
		return nil
	}
	return slices.Sorted(maps.Keys(p.isEmpty))
}

func (p *frequentPoll) noteRefusal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusedAt = time.Now()
}
