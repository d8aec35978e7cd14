package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// forgetBatch is the most messages that one call of ForgetStale deletes.
const forgetBatch = 2000

type staleKey struct{ process, name string }

// staleChanges are those of one write. A message is listed once, with its last state.
type staleChanges struct {
	messages map[staleKey]staleChange
}

type staleChange struct {
	entry int32
	id    string
	due   *time.Time // It is nil for a removed message.
}

func (c *staleChanges) add(entry int32, change *recordstore.Change) {
	for _, m := range change.StaleRemoved {
		c.set(m, staleChange{entry: entry})
	}
	for _, m := range change.StaleAdded {
		c.set(m, staleChange{entry: entry, id: pgrecord.Name(change.ID), due: new(time.UnixMilli(m.Due))})
	}
}

func (c *staleChanges) set(m jobrecord.StaleMessage, change staleChange) {
	if c.messages == nil {
		c.messages = map[staleKey]staleChange{}
	}
	c.messages[staleKey{process: pgrecord.Name(m.Process), name: pgrecord.Name(m.Name)}] = change
}

const (
	deleteStale = `DELETE FROM {schema}.consumer_tracking_stale WHERE ctid = ANY (ARRAY(
		SELECT found.ctid FROM unnest($1::int[], $2::text[], $3::text[]) k (entry, process, name),
		LATERAL (SELECT ctid FROM {schema}.consumer_tracking_stale WHERE name = k.name AND process = k.process LIMIT 1) found
		WHERE ` + accepted + `))`
	insertStale = `INSERT INTO {schema}.consumer_tracking_stale (process, name, due_at, id)
		SELECT process, name, due_at, id FROM unnest($1::int[], $2::text[], $3::text[], $4::timestamptz[], $5::text[]) k (entry, process, name, due_at, id)
		WHERE due_at IS NOT NULL AND ` + accepted

	countStale = `SELECT count(*) FILTER (WHERE due_at <= $2), count(*) FILTER (WHERE due_at > $2)
		FROM {schema}.consumer_tracking_stale WHERE process = $1 AND isfinite(due_at)`
	forgetStale = `DELETE FROM {schema}.consumer_tracking_stale WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_tracking_stale
		WHERE process = $1 AND due_at <= $2 AND isfinite(due_at) ORDER BY due_at LIMIT $3 FOR UPDATE SKIP LOCKED))`
)

func (c *staleChanges) statements() []pgsql.Statement {
	if len(c.messages) == 0 {
		return nil
	}
	var entries []int32
	var processes, names, ids []string
	var dueTimes []*time.Time
	for key, change := range c.messages {
		entries = append(entries, change.entry)
		processes = append(processes, key.process)
		names = append(names, key.name)
		ids = append(ids, change.id)
		dueTimes = append(dueTimes, change.due)
	}
	return []pgsql.Statement{pgsql.Exec(deleteStale, entries, processes, names), pgsql.Exec(insertStale, entries, processes, names, dueTimes, ids)}
}

// CountStale implements recordstore.Backend.
func (s *Store) CountStale(ctx context.Context, process string, now time.Time) (due, delayed int64, err error) {
	err = pgsql.Read(ctx, s.db, pgsql.Exec(countStale, pgrecord.Name(process), now).Into(&due, &delayed))
	return due, delayed, err
}

// ForgetStale implements recordstore.Backend.
func (s *Store) ForgetStale(ctx context.Context, process string, before time.Time) error {
	return pgsql.Run(ctx, s.db, pgsql.Exec(forgetStale, pgrecord.Name(process), before, int64(forgetBatch)))
}
