package pgstore

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// claimTime is how long Due keeps an id from other hosts. It covers two calls that time out.
const claimTime = 4 * time.Second

// snapshot is what a writer takes to be stored under some ids.
type snapshot struct {
	ids      []string
	entries  pgrecord.Rows
	versions []version
}

// version identifies the first row of an entry as a writer has read it. It is zero if there was none.
type version struct {
	// ctid is the physical location of the row, which saves the write an index lookup.
	ctid string
	xmin uint32
}

func (v version) exists() bool { return v.ctid != "" }

func emptySnapshot(ids []string) snapshot {
	return snapshot{ids: ids, entries: make(pgrecord.Rows, len(ids)), versions: make([]version, len(ids))}
}

// readRows returns a statement that adds each row to its entry, and then calls visit. Its result has the position of the
// row's id from 1, columns of its own, and pgrecord.RecordColumns.
func readRows(query pgsql.Statement, entries pgrecord.Rows, own []any, visit func(position int, slot int32)) pgsql.Statement {
	var n int64
	var row pgrecord.Row
	return eachRow(query, slices.Concat([]any{&n}, own, row.Targets()), func() {
		entries[n-1] = append(entries[n-1], row)
		visit(int(n-1), row.Slot)
		row = pgrecord.Row{} // The next scan must not reuse its memory.
	})
}

const (
	rowsOfID = " FROM {schema}.consumer_tracking_records WHERE id = k.id ORDER BY slot OFFSET 0) found"

	selectEntries = "SELECT k.n, found.* FROM unnest($1::text[]) WITH ORDINALITY k (id, n), LATERAL (SELECT ctid::text, xmin, " +
		pgrecord.RecordColumns + rowsOfID

	selectRecords = `SELECT k.n, found.* FROM unnest($1::text[], $2::int[]) WITH ORDINALITY k (id, wanted, n), LATERAL (SELECT
		CASE WHEN slot = k.wanted THEN coalesce(exact_job, convert_to(job::text, 'UTF8')) END, ` + pgrecord.RecordColumns + rowsOfID
)

func (s *Store) readEntries(ctx context.Context, ids []string) (snapshot, error) {
	known := emptySnapshot(ids)
	var v version
	query := pgsql.Exec(selectEntries, pgrecord.Names(ids))
	err := pgsql.Read(ctx, s.db, readRows(query, known.entries, []any{&v.ctid, &v.xmin}, func(position int, slot int32) {
		if slot == 0 {
			known.versions[position] = v
		}
	}))
	return known, err
}

// Read implements recordstore.Backend.
func (s *Store) Read(ctx context.Context, id string) (jobrecord.Source, error) {
	known, err := s.readEntries(ctx, []string{id})
	return known.entries, err
}

// Load implements recordstore.Backend.
func (s *Store) Load(ctx context.Context, keys []string) (recordstore.Loaded, error) {
	ids := make([]string, len(keys))
	slots := make([]int32, len(keys))
	for i, key := range keys {
		ids[i] = pgrecord.Name(jobrecord.IDOf(key))
		slots[i] = slotOf(key)
	}
	entries := make(pgrecord.Rows, len(keys))
	envelopes := make([]string, len(keys))
	var envelope []byte
	err := pgsql.Run(ctx, s.db, readRows(pgsql.Exec(selectRecords, ids, slots), entries, []any{&envelope}, func(position int, _ int32) {
		if envelope != nil {
			envelopes[position] = string(envelope)
		}
	}))
	return recordstore.Loaded{Entries: entries, Envelopes: envelopes}, err
}

// SelectSummaries reads the records of the id whose pgrecord.Name is in the bytes $1, in an application's transaction.
const SelectSummaries = `SELECT process, state, cancelled, revision FROM {schema}.consumer_tracking_records
	WHERE id = convert_from($1::bytea, 'UTF8') AND NOT removed`

// selectMarkers also finds the cancellations that a transaction has committed, and that no host has carried out yet.
const selectMarkers = `SELECT n, marker, requested FROM (SELECT k.n,
		(SELECT marker FROM {schema}.consumer_tracking_records WHERE id = k.id AND marker IS NOT NULL LIMIT 1) AS marker,
		(SELECT true FROM {schema}.consumer_job_requests WHERE subject = k.id AND (kind = 'cancel') IS TRUE LIMIT 1) IS NOT NULL AS requested
		FROM unnest($1::text[]) WITH ORDINALITY k(id, n) OFFSET 0) found
	WHERE marker IS NOT NULL OR requested`

// Markers implements recordstore.Backend.
func (s *Store) Markers(ctx context.Context, ids []string) ([]string, error) {
	markers := make([]string, len(ids))
	var n int64
	var marker []byte
	var isRequested bool
	err := pgsql.Read(ctx, s.db, eachRow(pgsql.Exec(selectMarkers, pgrecord.Names(ids)), []any{&n, &marker, &isRequested}, func() {
		markers[n-1] = string(marker)
		if isRequested {
			markers[n-1] = jobrecord.HoldingBackAll(markers[n-1])
		}
	}))
	return markers, err
}

const claimDue = `UPDATE {schema}.consumer_tracking_records SET sweep_at = $3 WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM {schema}.consumer_tracking_records WHERE sweep_at <= $1 ORDER BY sweep_at LIMIT $2 FOR UPDATE SKIP LOCKED))
	RETURNING coalesce(long_id, id)`

// Due postpones the ids that it returns, so that several hosts share the work. Every tracker
// calls it regularly, so it also collects the changes.
func (s *Store) Due(ctx context.Context, now time.Time, limit int) (ids []string, err error) {
	hasWork, err := s.hasUpkeep(ctx, now)
	if err != nil || !hasWork {
		return nil, err
	}
	s.needsTrim.Store(true)
	hasMore, err := s.collect(ctx, pgsql.Column(&ids, claimDue, now, int64(limit), now.Add(claimTime)))
	if err != nil {
		return nil, err
	}
	for began := time.Now(); hasMore && time.Since(began) < collectTime; {
		hasMore, _ = s.collect(ctx) // The next call makes up for it.
	}
	return fromTexts(ids), nil
}

// collectAfter is the number of changes and their events that are worth a collection. Fewer wait for a reader of
// events, or for the end of the bounds. Counts include them meanwhile.
const collectAfter = 200

// selectUpkeep is also true if the server has lost transactions, which collect must find out.
const selectUpkeep = `SELECT (SELECT coalesce(sum(event_count + 1), 0) FROM (SELECT event_count FROM {schema}.consumer_tracking_changes
		WHERE xid >= $1::text::xid8 ORDER BY xid LIMIT $3::bigint) oldest) >= $3
	OR (SELECT sweep_at FROM {schema}.consumer_tracking_records WHERE sweep_at <= $2 ORDER BY sweep_at LIMIT 1) IS NOT NULL
	OR pg_snapshot_xmin(pg_current_snapshot()) < $1::text::xid8`

// hasUpkeep costs a host one read if there is little to do, or if another host has done it.
func (s *Store) hasUpkeep(ctx context.Context, now time.Time) (hasWork bool, err error) {
	from := s.log.get()
	if from.xid == 0 {
		return true, nil
	}
	err = pgsql.Read(ctx, s.db, pgsql.Exec(selectUpkeep, from.xidText(), now, int64(collectAfter)).Into(&hasWork))
	return hasWork, err
}
