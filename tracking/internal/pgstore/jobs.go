package pgstore

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// jobRow is the new content of a row of consumer_tracking_jobs. The row with slot 0 lasts as long as
// its entry, also without a record.
type jobRow struct {
	id       string // as stored
	slot     int32
	ctid     string // empty unless the row has been read
	change   *storage.Change
	firstSeq seqRef       // of the change's first new record
	record   *storage.Row // nil if it has not changed
	seq      seqRef
}

// jobChanges are those of one write.
type jobChanges struct {
	deleted                      rowKeys
	inserted, updated, entryOnly []jobRow
}

func (c *jobChanges) addFirst(row jobRow, existed bool) {
	switch {
	case row.change.Entry == nil:
		c.deleted.add(row.id, 0)
	case !existed:
		c.inserted = append(c.inserted, row)
	case row.record == nil:
		c.entryOnly = append(c.entryOnly, row)
	default:
		c.updated = append(c.updated, row)
	}
}

func (c *jobChanges) addOther(row jobRow) {
	switch {
	case row.record.Deleted:
		c.deleted.add(row.id, row.slot)
	case row.record.IsNew(): // it may replace a removed record
		c.deleted.add(row.id, row.slot)
		c.inserted = append(c.inserted, row)
	default:
		c.updated = append(c.updated, row)
	}
}

// The arguments of the statements are entryArguments and recordArguments, in the order of these columns.
var (
	entryArrays  = []string{"id text", "slot int", "place text", "entry bytea", "seq_offsets bytea", "first_seq bigint", "marker bytea", "due_at timestamptz"}
	recordArrays = []string{
		"seq bigint", "process text", "type text", "state text", "attempt bigint", "max_attempts bigint", "error text", "reason text",
		"created_at timestamptz", "run_at timestamptz", "started_at timestamptz", "finished_at timestamptz", "updated_at timestamptz",
		"job text", "long_id text",
	}

	entryRows = rowsOf(entryArrays)
	wholeRows = rowsOf(slices.Concat(entryArrays, recordArrays))
)

// rowsOf returns a FROM item named k, with a column for each array from $2 on. With unnest in FROM, the
// server would first copy each array.
func rowsOf(arrays []string) string {
	columns := make([]string, len(arrays))
	for i, array := range arrays {
		name, elementType, _ := strings.Cut(array, " ")
		columns[i] = fmt.Sprintf("unnest($%d::%s[]) AS %s", i+2, elementType, name)
	}
	return "(SELECT " + strings.Join(columns, ", ") + ") k"
}

var (
	insertJobs = `INSERT INTO {schema}.consumer_tracking_jobs (version, removed, id, slot, entry, seq_offsets, first_seq, marker, due_at,
			seq, process, type, state, attempt, max_attempts, error, reason, created_at, run_at, started_at, finished_at, updated_at, job, long_id)
		SELECT $1::bigint, state = '', id, slot, entry, seq_offsets, nullif(` + seqOf("first_seq") + `, 0), marker, due_at,
			` + seqOf("seq") + `, process, type, state, attempt, max_attempts, nullif(error, ''), nullif(reason, ''),
			created_at, run_at, started_at, finished_at, updated_at, nullif(job, ''), nullif(long_id, '')
		FROM ` + wholeRows + ` WHERE ` + accepted

	setEntry = `UPDATE {schema}.consumer_tracking_jobs j SET version = $1::bigint, entry = k.entry, seq_offsets = k.seq_offsets,
		first_seq = nullif(` + seqOf("k.first_seq") + `, 0), marker = k.marker, due_at = k.due_at`
	whereFound = `, LATERAL (SELECT coalesce(nullif(k.place, '')::tid,
			(SELECT ctid FROM {schema}.consumer_tracking_jobs WHERE id = k.id AND slot = k.slot)) AS place OFFSET 0) found
		WHERE j.ctid = found.place AND ` + accepted

	updateEntries = setEntry + " FROM " + entryRows + whereFound
	updateJobs    = setEntry + `, seq = ` + seqOf("k.seq") + `, removed = k.state = '', process = k.process, type = k.type, state = k.state,
		attempt = k.attempt, max_attempts = k.max_attempts, error = nullif(k.error, ''), reason = nullif(k.reason, ''),
		created_at = k.created_at, run_at = k.run_at, started_at = k.started_at, finished_at = k.finished_at, updated_at = k.updated_at,
		job = CASE WHEN k.state <> '' THEN coalesce(nullif(k.job, ''), j.job) END
		FROM ` + wholeRows + whereFound

	deleteJobs = "DELETE FROM {schema}.consumer_tracking_jobs WHERE " + accepted +
		" AND ctid = ANY (ARRAY(SELECT found.ctid FROM unnest($1::text[], $2::int[]) k(id, slot), " + jobAt("ctid") + "))"
)

func (c *jobChanges) statements(version int64) (statements []pgsql.Statement) {
	if len(c.deleted.ids) > 0 {
		statements = append(statements, pgsql.Exec(deleteJobs, c.deleted.ids, c.deleted.slots))
	}
	if len(c.inserted) > 0 {
		statements = append(statements, pgsql.Exec(insertJobs, append(entryArguments(version, c.inserted), recordArguments(c.inserted)...)...))
	}
	if len(c.updated) > 0 {
		statements = append(statements, pgsql.Exec(updateJobs, append(entryArguments(version, c.updated), recordArguments(c.updated)...)...))
	}
	if len(c.entryOnly) > 0 {
		statements = append(statements, pgsql.Exec(updateEntries, entryArguments(version, c.entryOnly)...))
	}
	return statements
}

func entryArguments(version int64, rows []jobRow) []any {
	n := len(rows)
	ids, slots, ctids := make([]string, n), make([]int32, n), make([]string, n)
	firstSeqs, dueTimes := make([]seqRef, n), make([]*time.Time, n)
	entries, seqOffsets, markers := make([][]byte, n), make([][]byte, n), make([][]byte, n)
	for i, row := range rows {
		ids[i], slots[i], ctids[i] = row.id, row.slot, row.ctid
		if row.slot != 0 {
			continue
		}
		entries[i], markers[i], dueTimes[i] = row.change.Entry, row.change.Marker, orNull(&row.change.Due)
		for j := range row.change.Rows {
			record := &row.change.Rows[j]
			if record.IsNew() {
				seqOffsets[i], firstSeqs[i] = binary.AppendUvarint(seqOffsets[i], uint64(record.SeqAt)), row.firstSeq
			}
		}
	}
	return []any{version, ids, slots, ctids, entries, seqOffsets, firstSeqs, markers, dueTimes}
}

// recordArguments leaves the columns of a removed record empty.
func recordArguments(rows []jobRow) []any {
	n := len(rows)
	texts := func() []string { return make([]string, n) }
	times := func() []*time.Time { return make([]*time.Time, n) }
	seqs, attempts, maxAttempts := make([]seqRef, n), make([]int64, n), make([]int64, n)
	processes, types, states, errs, reasons, jobs, longIDs := texts(), texts(), texts(), texts(), texts(), texts(), texts()
	created, runAt, started, finished, updated := times(), times(), times(), times(), times()
	for i, row := range rows {
		seqs[i], longIDs[i] = row.seq, longID(row.change.ID)
		if row.record == nil || isGone(row.record) {
			continue
		}
		index, summary := row.record.To, &row.record.Summary
		processes[i], types[i], states[i] = storedName(index.Process), storedName(index.Type), index.State
		attempts[i], maxAttempts[i] = int64(summary.Attempt), int64(summary.MaxAttempts)
		errs[i], reasons[i], jobs[i] = pgsql.Text(summary.Error), pgsql.Text(summary.Reason), pgsql.Text(string(row.record.Envelope))
		created[i], runAt[i], started[i] = orNull(&summary.CreatedAt), orNull(&summary.RunAt), orNull(&summary.StartedAt)
		finished[i], updated[i] = orNull(&summary.FinishedAt), orNull(&summary.UpdatedAt)
	}
	return []any{seqs, processes, types, states, attempts, maxAttempts, errs, reasons, created, runAt, started, finished, updated, jobs, longIDs}
}

// isGone reports whether a record loses its envelope, log and terms.
func isGone(record *storage.Row) bool { return record.Removed || record.Deleted }
