package checkpoint

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

type row struct {
	Key       string    `db:"key,key"`
	Owner     string    `db:"owner"`
	StartedAt time.Time `db:"started_at"`
	Created   int64     `db:"created_ms"`
	Saves     int64     `db:"saves"`
	Returns   int64     `db:"returns"`
	Value     []byte    `db:"value"`
	ExpiresAt time.Time `db:"expires_at"`
}

var rows = table.New[row]("consumer_checkpoints")

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (s tables) read(ctx context.Context, keys []string) ([]record, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) []record {
		rows.Load(tx, rowsOf(keys)...)
		records := make([]record, len(keys))
		for i, key := range keys {
			stored, _ := rows.Get(tx, row{Key: key})
			records[i].Saves = stored.Saves
			records[i].Returns = int(stored.Returns)
			records[i].created = stored.Created
			if len(stored.Value) > 0 {
				records[i].Value = stored.Value
			}
		}
		return records
	})
}

func (s tables) write(ctx context.Context, writes []write) ([]result, error) {
	keys := slicex.Map(writes, func(w write) row { return row{Key: w.key} })
	return state.Query(ctx, s.Store, func(tx *table.Tx) []result {
		rows.LockRows(tx, keys...)
		return slicex.Map(writes, func(w write) result { return apply(tx, w) })
	})
}

func apply(tx *table.Tx, w write) result {
	started := tx.Now().Add(-w.age.Truncate(time.Microsecond))
	old, found := rows.Get(tx, row{Key: w.key})
	isOwner := found && old.Owner == w.owner
	switch {
	case !found && !w.mayTake:
		return resultMissing
	case isOwner && old.Saves > w.Saves:
		return resultStored
	case isOwner:
		started = old.StartedAt
	case found && (!w.mayTake || old.StartedAt.After(started)):
		return resultRefused
	}
	rows.Put(tx, row{
		Key: w.key, Owner: w.owner, StartedAt: started, Created: w.created,
		Saves: w.Saves, Returns: int64(w.Returns), Value: w.Value, ExpiresAt: tx.Now().Add(lifetime),
	})
	return resultStored
}

func (s tables) remove(ctx context.Context, keys []string) error {
	return s.Update(ctx, func(tx *table.Tx) {
		// Locking takes the rows in the same order as a write does.
		rows.LockRows(tx, rowsOf(keys)...)
		rows.Delete(tx, rowsOf(keys)...)
	})
}

func rowsOf(keys []string) []row {
	return slicex.Map(keys, func(key string) row { return row{Key: key} })
}
