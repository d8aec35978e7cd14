package pgstore

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// claimTime is how long Due keeps an id from other sweepers. It covers two calls that time out.
const claimTime = 4 * time.Second

// storedEntry is an entry as its write has sent it: without the sequence numbers of its new records,
// which the server chose afterwards.
type storedEntry struct {
	data       []byte
	seqOffsets []byte // varints
	firstSeq   int64
}

// entryColumns are scanned into a storedEntry.
const entryColumns = "entry, seq_offsets, coalesce(first_seq, 0) AS first_seq"

// numbered puts the numbers in.
func (e *storedEntry) numbered() string {
	if len(e.seqOffsets) == 0 {
		return string(e.data)
	}
	entry := make([]byte, 0, len(e.data)+binary.MaxVarintLen64)
	copied, seq := 0, e.firstSeq
	for offsets := e.seqOffsets; len(offsets) > 0; seq++ {
		at, size := binary.Uvarint(offsets)
		if size <= 0 || at < uint64(copied) || at >= uint64(len(e.data)) {
			return "\x00" // no format has this version, so the entry is reported as unreadable
		}
		entry = binary.AppendVarint(append(entry, e.data[copied:at]...), seq)
		copied, offsets = int(at)+1, offsets[size:]
	}
	return string(append(entry, e.data[copied:]...))
}

// snapshot is what a writer takes to be stored under some ids.
type snapshot struct {
	ids, entries []string
	versions     []version
}

// version identifies what a writer has read. It is zero if there was no entry.
type version struct {
	number int64
	ctid   string // the place of the row, which saves the write two index lookups
}

func emptySnapshot(ids []string) snapshot {
	return snapshot{ids: ids, entries: make([]string, len(ids)), versions: make([]version, len(ids))}
}

var selectEntries = "SELECT k.n, first.* FROM unnest($1::text[]) WITH ORDINALITY k(id, n), " + entryAt("version, ctid::text, "+entryColumns)

func (s *Store) readEntries(ctx context.Context, ids []string) (snapshot, error) {
	known := emptySnapshot(ids)
	var n int64
	var v version
	var e storedEntry
	dest := []any{&n, &v.number, &v.ctid, &e.data, &e.seqOffsets, &e.firstSeq}
	err := pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectEntries, storedNames(ids)), dest, func() {
		known.entries[n-1], known.versions[n-1] = e.numbered(), v
	}))
	return known, err
}

// Read implements storage.Backend.
func (s *Store) Read(ctx context.Context, id string) (string, error) {
	known, err := s.readEntries(ctx, []string{id})
	return known.entries[0], err
}

var selectRecords = "SELECT k.n, found.*, first.* FROM unnest($1::text[], $2::int[]) WITH ORDINALITY k(id, slot, n), " +
	jobAt("coalesce(job, '')") + ", " + entryAt(entryColumns)

// Load implements storage.Backend.
func (s *Store) Load(ctx context.Context, keys []string) ([]storage.Loaded, error) {
	var rows rowKeys
	for _, key := range keys {
		rows.addKey(key)
	}
	loaded := make([]storage.Loaded, len(keys))
	var n int64
	var job string
	var e storedEntry
	dest := []any{&n, &job, &e.data, &e.seqOffsets, &e.firstSeq}
	err := pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectRecords, rows.ids, rows.slots), dest, func() {
		loaded[n-1] = storage.Loaded{Entry: e.numbered(), Envelope: pgsql.FromText(job)}
	}))
	return loaded, err
}

const selectMarkers = `SELECT k.n, found.marker FROM unnest($1::text[]) WITH ORDINALITY k(id, n),
	LATERAL (SELECT marker FROM {schema}.consumer_tracking_jobs WHERE id = k.id AND marker IS NOT NULL LIMIT 1) found`

// Markers implements storage.Backend.
func (s *Store) Markers(ctx context.Context, ids []string) ([]string, error) {
	markers := make([]string, len(ids))
	var n int64
	var marker []byte
	err := pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectMarkers, storedNames(ids)), []any{&n, &marker}, func() {
		markers[n-1] = string(marker)
	}))
	return markers, err
}

const (
	selectDue = "SELECT ctid FROM {schema}.consumer_tracking_jobs WHERE due_at <= $1 ORDER BY due_at LIMIT $2"
	claimDue  = "UPDATE {schema}.consumer_tracking_jobs SET due_at = $3 WHERE ctid = ANY (ARRAY(" + selectDue + ")) RETURNING coalesce(long_id, id)"
)

// Due postpones the ids that it returns, so that sweepers on several hosts share the work.
func (s *Store) Due(ctx context.Context, now time.Time, limit int) (ids []string, err error) {
	var due int64
	err = pgsql.Run(ctx, s.db, pgsql.Statement{SQL: selectDue, Args: []any{now, int64(1)}, Affected: &due})
	if err != nil || due == 0 { // usually nothing is due, and that needs no lock
		return nil, err
	}
	err = s.runLocked(ctx, pgsql.Column(&ids, claimDue, now, int64(limit), now.Add(claimTime)))
	return fromTexts(ids), err
}

func fromTexts(stored []string) []string {
	for i, text := range stored {
		stored[i] = pgsql.FromText(text)
	}
	return stored
}
