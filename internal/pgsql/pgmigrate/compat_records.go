package pgmigrate

import (
	"context"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	recordsConverted = "011_tracking_changes"
	oldRecords       = "consumer_tracking_unconverted"
	// passGuard lets a transaction insert records before the conversion has ended.
	passGuard = "SET LOCAL consumer.converting = 'on'"

	recordsBatch      = 2000
	recordsBatchBytes = 16 << 20
)

//go:embed sql/take_records.sql
var takeRecords string

var insertRecords = pgrecord.NewWrite("INSERT INTO {schema}."+pgrecord.Table+" (seq, {columns}) SELECT seq, {columns} FROM "+
	"(SELECT {values} FROM (SELECT {arrays}) arguments) new", 0)

// convertRecords moves the records batch by batch, and then gives the indexed fields their new indexes.
func convertRecords(ctx context.Context, tx *pgsql.Tx, advance func(rows int64)) error {
	tx.Queue(pgsql.Exec(passGuard))
	from := ""
	for {
		entries, err := takeEntries(ctx, tx, from)
		if err != nil {
			return err
		}
		if len(entries) == 0 {
			return indexOldFields(ctx, tx)
		}
		var rows []pgrecord.Row
		var taken int64
		for storedID, entry := range entries {
			from = max(from, storedID)
			taken += int64(len(entry.jobs))
			rows, err = entry.appendRows(rows)
			if err != nil {
				return fmt.Errorf("job %q: %w; to go on without it, delete its rows from consumer_tracking_jobs, or from %s if that exists", entry.ID, err, oldRecords)
			}
		}
		err = tx.Send(ctx, insertRecords.Of(rows))
		if err != nil {
			return err
		}
		advance(taken)
	}
}

// indexOldFields blocks no writer, because the table has none before the conversion has ended.
func indexOldFields(ctx context.Context, tx *pgsql.Tx) error {
	var names []string
	var canReadJSON bool
	err := tx.Send(ctx, pgrecord.CanReadJSON(&canReadJSON), pgsql.Column(&names, "SELECT field FROM consumer_tracking_fields WHERE build <> ''"))
	if err != nil || !canReadJSON {
		return err
	}
	for _, name := range names {
		field, unusable := jobmatch.ParseField(pgsql.FromText(name))
		if unusable != nil {
			continue
		}
		err = tx.Send(ctx, once(pgrecord.FieldIndex{Field: field}.Create("")))
		if err != nil {
			return fmt.Errorf("build the index of %s: %w", field.Name, err)
		}
	}
	return nil
}

// oldEntry has the rows of one id in the table of release 0.4.0.
type oldEntry struct {
	pgrecord.Entry
	// data lacks the sequence numbers of its new records, from firstSeq on. seqOffsets has their offsets as varints.
	data, seqOffsets []byte
	firstSeq         int64
	// jobs has the envelopes by slot.
	jobs map[int32]string
}

// takeEntries returns entries by the column id.
func takeEntries(ctx context.Context, tx *pgsql.Tx, from string) (map[string]*oldEntry, error) {
	entries := map[string]*oldEntry{}
	take := pgsql.Exec(takeRecords, from, int64(recordsBatch), int64(recordsBatchBytes))
	take.Each = func(row pgsql.Row) error {
		var storedID, id, job string
		var slot int32
		var read oldEntry
		var due time.Time
		err := row.Scan(&storedID, &slot, &id, &job, &read.data, &read.seqOffsets, &read.firstSeq, &read.Marker, &due)
		if entries[storedID] == nil {
			entries[storedID] = &oldEntry{jobs: map[int32]string{}}
		}
		entry := entries[storedID]
		if slot == 0 {
			read.jobs = entry.jobs
			read.RecheckAt = due
			*entry = read
		}
		entry.ID = pgsql.FromText(id)
		entry.jobs[slot] = pgsql.FromText(job)
		return err
	}
	return entries, tx.Send(ctx, take)
}

func (e *oldEntry) appendRows(rows []pgrecord.Row) ([]pgrecord.Row, error) {
	data, err := e.numbered()
	if err != nil {
		return nil, err
	}
	records, err := jobrecord.Decode(e.ID, string(data))
	if err != nil {
		return nil, err
	}
	first := len(rows)
	rows = e.AppendRows(rows, records)
	for i := first; i < len(rows); i++ {
		rows[i].SetJob([]byte(e.jobs[rows[i].Slot]))
	}
	return rows, nil
}

// numbered puts the sequence numbers in, each in place of one byte.
func (e *oldEntry) numbered() (entry []byte, err error) {
	copied := 0
	seq := e.firstSeq
	for offsets := e.seqOffsets; len(offsets) > 0; seq++ {
		at, size := binary.Uvarint(offsets)
		if size <= 0 || at < uint64(copied) || at >= uint64(len(e.data)) {
			return nil, errors.New("the column seq_offsets is damaged")
		}
		entry = append(entry, e.data[copied:at]...)
		entry = binary.AppendVarint(entry, seq)
		copied = int(at) + 1
		offsets = offsets[size:]
	}
	return append(entry, e.data[copied:]...), nil
}
