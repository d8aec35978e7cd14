package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// claimTime is how long Due keeps an id from other hosts. It covers two calls that time out.
const claimTime = 4 * time.Second

// unreadable stands for an entry whose JSON somebody has damaged. No format has its version.
const unreadable = "\x00"

// snapshot is what a writer takes to be stored under some ids.
type snapshot struct {
	ids, entries []string
	versions     []version
}

// version identifies the first row of an entry as a writer has read it. It is zero if there was none.
type version struct {
	// ctid is the physical location of the row, which saves the write an index lookup.
	ctid string
	xmin uint32
}

func (v version) exists() bool { return v.ctid != "" }

func emptySnapshot(ids []string) snapshot {
	return snapshot{ids: ids, entries: make([]string, len(ids)), versions: make([]version, len(ids))}
}

// entryReader joins consecutive rows into entries.
type entryReader struct {
	// n is the position of the row's id among the wanted ones, from 1.
	n   int64
	row pgrecord.Row

	entries []string
	records []pgrecord.Record
	current int64
	damaged bool
}

// read returns a statement whose result has n, columns of its own, and pgrecord.RecordColumns. It calls
// visit for each row. The caller calls finish afterwards.
func (r *entryReader) read(query pgsql.Statement, own []any, visit func()) pgsql.Statement {
	targets := append(append([]any{&r.n}, own...), r.row.Targets()...)
	return eachRow(query, targets, func() {
		if r.n != r.current {
			r.finish()
		}
		record, err := r.row.Record()
		r.current = r.n
		r.damaged = r.damaged || err != nil
		if len(r.records) == 0 && record.Slot != 0 { // Somebody has deleted the first row.
			r.records = append(r.records, pgrecord.Record{})
		}
		r.records = append(r.records, record)
		visit()
	})
}

func (r *entryReader) finish() {
	if r.damaged {
		r.entries[r.current-1] = unreadable
	} else if len(r.records) > 0 {
		r.entries[r.current-1] = pgrecord.Join(r.records)
	}
	r.records = r.records[:0]
	r.damaged = false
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
	reader := entryReader{entries: known.entries}
	var v version
	err := pgsql.Run(ctx, s.db, reader.read(pgsql.Exec(selectEntries, pgrecord.Names(ids)), []any{&v.ctid, &v.xmin}, func() {
		if reader.row.Slot == 0 {
			known.versions[reader.n-1] = v
		}
	}))
	reader.finish()
	return known, err
}

// Read implements storage.Backend.
func (s *Store) Read(ctx context.Context, id string) (string, error) {
	known, err := s.readEntries(ctx, []string{id})
	return known.entries[0], err
}

// Load implements storage.Backend.
func (s *Store) Load(ctx context.Context, keys []string) ([]storage.Loaded, error) {
	ids := make([]string, len(keys))
	slots := make([]int32, len(keys))
	for i, key := range keys {
		ids[i] = pgrecord.Name(storage.IDOf(key))
		slots[i] = slotOf(key)
	}
	loaded := make([]storage.Loaded, len(keys))
	reader := entryReader{entries: make([]string, len(keys))}
	var envelope []byte
	err := pgsql.Run(ctx, s.db, reader.read(pgsql.Exec(selectRecords, ids, slots), []any{&envelope}, func() {
		if envelope != nil {
			loaded[reader.n-1].Envelope = string(envelope)
		}
	}))
	reader.finish()
	for i, entry := range reader.entries {
		loaded[i].Entry = entry
	}
	return loaded, err
}

const selectMarkers = `SELECT k.n, found.marker FROM unnest($1::text[]) WITH ORDINALITY k(id, n),
	LATERAL (SELECT marker FROM {schema}.consumer_tracking_records WHERE id = k.id AND marker IS NOT NULL LIMIT 1) found`

// Markers implements storage.Backend.
func (s *Store) Markers(ctx context.Context, ids []string) ([]string, error) {
	markers := make([]string, len(ids))
	var n int64
	var marker []byte
	err := pgsql.Read(ctx, s.db, eachRow(pgsql.Exec(selectMarkers, pgrecord.Names(ids)), []any{&n, &marker}, func() {
		markers[n-1] = string(marker)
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
	hasMore, err := s.collect(ctx, pgsql.Column(&ids, claimDue, now, int64(limit), now.Add(claimTime)))
	if err != nil {
		return nil, err
	}
	for began := time.Now(); hasMore && time.Since(began) < collectTime; {
		hasMore, _ = s.collect(ctx) // The next call makes up for it.
	}
	return fromTexts(ids), nil
}

// selectUpkeep is also true if the server has lost transactions, which collect must find out.
const selectUpkeep = `SELECT (SELECT xid FROM {schema}.consumer_tracking_changes WHERE xid >= $1::text::xid8 ORDER BY xid LIMIT 1) IS NOT NULL
	OR (SELECT sweep_at FROM {schema}.consumer_tracking_records WHERE sweep_at <= $2 ORDER BY sweep_at LIMIT 1) IS NOT NULL
	OR pg_snapshot_xmin(pg_current_snapshot()) < $1::text::xid8`

// hasUpkeep costs a host one read if there is nothing to do, or if another host has done it.
func (s *Store) hasUpkeep(ctx context.Context, now time.Time) (hasWork bool, err error) {
	from := s.log.get()
	if from.xid == 0 || s.needsTrim.Load() {
		return true, nil
	}
	err = pgsql.Read(ctx, s.db, pgsql.Exec(selectUpkeep, from.xidText(), now).Into(&hasWork))
	return hasWork, err
}
