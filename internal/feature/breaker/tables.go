package breaker

import (
	"context"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

type recordRow struct {
	Process string `db:"process,key"`
	By      string `db:"key_by,key"` // the setting that gives the keys their meaning
	Hash    string `db:"key_hash,key"`
	Key     string `db:"key"`
	Record  string `db:"record"` // JSON
	// ChangedAt is the revision. As a time it still grows after the store has lost its data.
	ChangedAt time.Time `db:"changed_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

var (
	recordRows      = table.New[recordRow]("consumer_breakers")
	recordsByChange = recordRows.By("process", "key_by", "changed_at")
)

// tables is the store on PostgreSQL or in memory.
type tables struct {
	*state.Store
	process, by string
}

func (s tables) sync(ctx context.Context, cursor int64, writes []write) (changes, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) changes {
		c := changes{cursor: cursor, records: map[string]stored{}}
		if len(writes) > 0 {
			c.outcomes = s.write(tx, writes)
		}
		for _, row := range recordsByChange.Scan(tx, table.Range{Equal: []any{s.process, s.by}, After: time.UnixMicro(cursor)}) {
			r := stored{revision: row.ChangedAt.UnixMicro()}
			_ = json.Unmarshal([]byte(row.Record), &r.record) // a record that cannot be read counts as closed
			c.records[row.Key] = r
			c.cursor = r.revision
		}
		c.now = instant(tx.Now().UnixMilli())
		return c
	})
}

// write holds the lock of the process, so revisions become visible in their order and no cursor skips one.
func (s tables) write(tx *table.Tx, writes []write) (outcomes []outcome) {
	recordRows.Lock(tx, s.process)
	for _, w := range writes {
		recordRows.Load(tx, s.rowOf(w.key))
	}
	size := recordRows.Count(tx, table.Of(s.process, s.by))
	latest, _ := recordsByChange.First(tx, table.Range{Equal: []any{s.process, s.by}, Descending: true})
	revision := latest.ChangedAt.UnixMicro()
	for _, w := range writes {
		row, exists := recordRows.Get(tx, s.rowOf(w.key))
		switch {
		case exists && row.ChangedAt.UnixMicro() != w.expected:
			outcomes = append(outcomes, conflict)
			continue
		case !exists && size >= roomFor(w.record):
			outcomes = append(outcomes, noRoom)
			continue
		case !exists:
			size++
		}
		revision = max(revision+1, tx.Now().UnixMicro())
		row.Record = w.record.text()
		row.ChangedAt = time.UnixMicro(revision)
		row.ExpiresAt = time.UnixMilli(int64(w.record.storedUntil()))
		recordRows.Put(tx, row)
		outcomes = append(outcomes, written)
	}
	return outcomes
}

func (s tables) rowOf(key string) recordRow {
	return recordRow{Process: s.process, By: s.by, Hash: state.Hash(key), Key: key}
}
