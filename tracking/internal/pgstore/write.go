package pgstore

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// commitBatch bounds the time for which a writer has the lock.
const commitBatch = 512

// Modify uses optimistic locking: a batch is committed only if each of its entries still has the
// version that it was read with. Batches that conflict are retried in smaller ones, so one busy entry
// cannot hold up the others.
func (s *Store) Modify(ctx context.Context, ids []string, likelyNew bool, edit storage.Editor) (err error) {
	for part := range slices.Chunk(ids, commitBatch) {
		if likelyNew {
			part, err = s.tryModify(ctx, emptySnapshot(part), commitBatch, edit)
		}
		for size := commitBatch; len(part) > 0 && err == nil; size = (size + 3) / 4 {
			var known snapshot
			known, err = s.readEntries(ctx, part)
			if err == nil {
				part, err = s.tryModify(ctx, known, size, edit)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tryModify commits up to size entries at a time, and returns the ids of the batches that conflicted.
func (s *Store) tryModify(ctx context.Context, known snapshot, size int, edit storage.Editor) (conflicts []string, err error) {
	for changes := range slices.Chunk(edit(known.ids, known.entries), size) {
		w := newWrite(changes, known.versions)
		err := s.runDurably(ctx, w.statements()...)
		if err != nil {
			return nil, err
		}
		switch {
		case w.number == 0:
			for i := range changes {
				conflicts = append(conflicts, changes[i].ID)
			}
		case w.number%compactionInterval == 0:
			_ = s.compact(ctx) // the next compaction makes up for it
		}
	}
	return conflicts, nil
}

// write is one transaction.
type write struct {
	// The entries must still be as these say. The ids are as stored.
	newIDs, knownIDs, ctids []string
	versions                []int64

	numbered int64 // new records
	events   []storage.Event
	worked   time.Duration
	deltas   map[storage.Index]int64

	jobs  jobChanges
	logs  logChanges
	terms termChanges
	stale staleChanges

	number int64 // of the committed write; 0 after a conflict
}

// seqRef is a record's sequence number, or minus its place among the new records of a write.
type seqRef = int64

func newWrite(changes []storage.Change, versions []version) *write {
	w := &write{events: make([]storage.Event, 0, 2*len(changes)), deltas: map[storage.Index]int64{}}
	w.terms.fields = storedNames(changes[0].Fields)
	for i := range changes {
		w.add(&changes[i], versions[changes[i].Position])
	}
	return w
}

func (w *write) add(change *storage.Change, read version) {
	id, existed := storedName(change.ID), read != version{}
	if existed {
		w.knownIDs, w.ctids, w.versions = append(w.knownIDs, id), append(w.ctids, read.ctid), append(w.versions, read.number)
	} else {
		w.newIDs = append(w.newIDs, id)
	}
	w.stale.add(change)

	first := jobRow{id: id, ctid: read.ctid, change: change, firstSeq: -(w.numbered + 1)}
	for i := range change.Rows {
		row := &change.Rows[i]
		slot, seq := slotOf(change.ID, row.Key), row.Seq
		if row.IsNew() {
			w.numbered++
			seq = -w.numbered
		}
		if slot == 0 {
			first.record, first.seq = row, seq
		} else {
			w.jobs.addOther(jobRow{id: id, slot: slot, change: change, record: row, seq: seq})
		}
		w.logs.add(id, slot, row)
		w.terms.add(id, slot, seq, row, existed)
		w.count(row)
	}
	w.jobs.addFirst(first, existed)
}

func (w *write) count(row *storage.Row) {
	w.events = append(w.events, row.Events...)
	w.worked += row.Worked
	w.deltas[row.From]--
	if !row.Deleted {
		w.deltas[row.To]++
	}
}

// The statements of a write are sent together, so those after appendWrite learn its outcome from a
// setting: the last sequence number before the write, or nothing after a conflict.
const (
	resetOutcome = "SELECT set_config('consumer.last_seq', '', true)"
	accepted     = "current_setting('consumer.last_seq') <> ''"
)

// seqOf returns the number for a column with a seqRef.
func seqOf(column string) string {
	return "CASE WHEN " + column + " < 0 THEN current_setting('consumer.last_seq')::bigint - " + column + " ELSE " + column + " END"
}

// lastWrite is a FROM item with the newest row of consumer_tracking_writes. Appending the counters, in
// place of updating one row, keeps writes fast while an old snapshot holds up the removal of dead rows.
const lastWrite = "(SELECT * FROM {schema}.consumer_tracking_writes ORDER BY position DESC LIMIT 1) last"

// appendWrite takes its position from the clock, so that one that a failover has lost does not come again.
var appendWrite = `INSERT INTO {schema}.consumer_tracking_writes
		(position, number, last_seq, event_count, worked_micros, processes, types, states, deltas, events)
	SELECT greatest(last.position + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint), coalesce(last.number, 0) + 1,
		coalesce(last.last_seq, 0) + $5::bigint, coalesce(last.event_count, 0) + $6::bigint, coalesce(last.worked_micros, 0) + $7::bigint,
		$8::text[], $9::text[], $10::text[], $11::bigint[], $12::bytea
	FROM (SELECT) one LEFT JOIN ` + lastWrite + ` ON true
	WHERE NOT EXISTS (SELECT FROM unnest($1::text[]) k(id), ` + entryAt("1") + `)
		AND NOT EXISTS (SELECT FROM unnest($2::text[], $3::text[], $4::bigint[]) k(id, place, version)
			WHERE (SELECT (id, slot, version) = (k.id, 0, k.version) FROM {schema}.consumer_tracking_jobs WHERE ctid = k.place::tid) IS NOT TRUE)
	RETURNING number, set_config('consumer.last_seq', (last_seq - $5::bigint)::text, true)`

func (w *write) statements() []pgsql.Statement {
	processes, types, states, deltas := []string{}, []string{}, []string{}, []int64{}
	for index, delta := range w.deltas {
		if delta != 0 && index != (storage.Index{}) {
			processes, types = append(processes, storedName(index.Process)), append(types, storedName(index.Type))
			states, deltas = append(states, index.State), append(deltas, delta)
		}
	}
	const eventBytes = 80 // a guess
	events := codec.Encode(make([]byte, 0, eventBytes*len(w.events)), &w.events, storage.EventsLayout)
	appended := pgsql.Exec(appendWrite, w.newIDs, w.knownIDs, w.ctids, w.versions,
		w.numbered, int64(len(w.events)), w.worked.Microseconds(), processes, types, states, deltas, events)
	return slices.Concat(
		[]pgsql.Statement{pgsql.Exec(resetOutcome), appended.Into(&w.number, new(string))},
		w.terms.statements(), // before the jobs lose their old numbers
		w.jobs.statements(rand.Int64()|1),
		w.logs.statements(),
		w.stale.statements(),
	)
}
