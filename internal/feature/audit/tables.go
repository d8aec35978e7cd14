package audit

import (
	"context"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

type entryRow struct {
	List  string `db:"list,key"`
	ID    string `db:"id,key"`
	Entry string `db:"entry"` // JSON
	// WrittenAt is the time of the entry's first write. It is unique within a list, so it orders the entries.
	WrittenAt time.Time `db:"written_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

var (
	entryRows     = table.New[entryRow]("consumer_audit")
	entriesByTime = entryRows.By("list", "written_at")
)

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (s tables) write(ctx context.Context, to list, entries []Entry) error {
	rows := make([]entryRow, len(entries))
	for i, e := range entries {
		body, err := json.Marshal(e)
		if err != nil {
			return err
		}
		rows[i] = entryRow{List: to.name, ID: e.ID, Entry: string(body)}
	}
	return s.Update(ctx, func(tx *table.Tx) {
		entryRows.Lock(tx, to.name)
		entryRows.Load(tx, rows...)
		newest, _ := entriesByTime.First(tx, table.Range{Equal: []any{to.name}, Descending: true})
		micros := max(tx.Now().UnixMicro(), newest.WrittenAt.UnixMicro())
		for _, row := range rows {
			old, replaces := entryRows.Get(tx, row)
			row.WrittenAt = old.WrittenAt
			if !replaces {
				micros++
				row.WrittenAt = time.UnixMicro(micros)
			}
			row.ExpiresAt = row.WrittenAt.Add(retention)
			entryRows.Put(tx, row)
		}
		excess := entryRows.Count(tx, table.Of(to.name)) - to.limit
		if excess > 0 {
			entriesByTime.Clear(tx, table.Range{Equal: []any{to.name}, Limit: excess})
		}
	})
}

// read leaves out the entries that it cannot decode.
func (s tables) read(ctx context.Context, from []list) ([]Entry, error) {
	rows, err := state.Query(ctx, s.Store, func(tx *table.Tx) (rows []entryRow) {
		for _, l := range from {
			rows = append(rows, entriesByTime.Scan(tx, table.Of(l.name))...)
		}
		return rows
	})
	var entries []Entry
	for _, row := range rows {
		var e Entry
		unreadable := json.Unmarshal([]byte(row.Entry), &e)
		if unreadable == nil {
			entries = append(entries, e)
		}
	}
	return entries, err
}
