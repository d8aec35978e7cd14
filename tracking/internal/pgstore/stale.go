package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// forgetBatch is the most messages that one call of ForgetStale deletes.
const forgetBatch = 2000

type staleKey struct{ process, name string }

// staleChanges are those of one write. A message is listed once, with its last state.
type staleChanges struct {
	due map[staleKey]*time.Time // nil for a removed message
}

func (c *staleChanges) add(change *storage.Change) {
	for _, m := range change.StaleRemoved {
		c.set(m, nil)
	}
	for _, m := range change.StaleAdded {
		c.set(m, new(time.UnixMilli(m.Due)))
	}
}

func (c *staleChanges) set(m storage.StaleMessage, due *time.Time) {
	if c.due == nil {
		c.due = map[staleKey]*time.Time{}
	}
	c.due[staleKey{process: storedName(m.Process), name: storedName(m.Name)}] = due
}

const (
	deleteStale = `DELETE FROM {schema}.consumer_tracking_stale WHERE ` + accepted + ` AND ctid = ANY (ARRAY(
		SELECT found.ctid FROM unnest($1::text[], $2::text[]) k(process, name),
		LATERAL (SELECT ctid FROM {schema}.consumer_tracking_stale WHERE name = k.name AND process = k.process LIMIT 1) found))`
	insertStale = `INSERT INTO {schema}.consumer_tracking_stale (process, name, due_at)
		SELECT * FROM unnest($1::text[], $2::text[], $3::timestamptz[]) k(process, name, due_at) WHERE due_at IS NOT NULL AND ` + accepted

	countStale = `SELECT count(*) FILTER (WHERE due_at <= $2), count(*) FILTER (WHERE due_at > $2)
		FROM {schema}.consumer_tracking_stale WHERE process = $1 AND isfinite(due_at)`
	// forgetStale waits for no row, so it needs no write lock.
	forgetStale = `DELETE FROM {schema}.consumer_tracking_stale WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_tracking_stale
		WHERE process = $1 AND due_at <= $2 AND isfinite(due_at) ORDER BY due_at LIMIT $3 FOR UPDATE SKIP LOCKED))`
)

func (c *staleChanges) statements() []pgsql.Statement {
	if len(c.due) == 0 {
		return nil
	}
	var processes, names []string
	var dueTimes []*time.Time
	for key, due := range c.due {
		processes, names, dueTimes = append(processes, key.process), append(names, key.name), append(dueTimes, due)
	}
	return []pgsql.Statement{pgsql.Exec(deleteStale, processes, names), pgsql.Exec(insertStale, processes, names, dueTimes)}
}

// CountStale implements storage.Backend.
func (s *Store) CountStale(ctx context.Context, process string, now time.Time) (due, delayed int64, err error) {
	err = pgsql.Run(ctx, s.db, pgsql.Exec(countStale, storedName(process), now).Into(&due, &delayed))
	return due, delayed, err
}

// ForgetStale implements storage.Backend.
func (s *Store) ForgetStale(ctx context.Context, process string, before time.Time) error {
	return pgsql.Run(ctx, s.db, pgsql.Exec(forgetStale, storedName(process), before, int64(forgetBatch)))
}
