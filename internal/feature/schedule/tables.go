package schedule

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// positionRetention ends the rows of timings that no config has any more. It covers a schedule for 29 February.
const positionRetention = 9 * 366 * 24 * time.Hour

// The migration 004_state_schedules.sql describes the columns of this package's tables.
var (
	positionRows = table.New[positionRow]("consumer_schedule_positions")
	pauseRows    = table.New[pauseRow]("consumer_schedule_pauses")
)

type positionRow struct {
	Key       string    `db:"key,key"`
	At        time.Time `db:"at"`
	ExpiresAt time.Time `db:"expires_at"`
}

type pauseRow struct {
	Name      string    `db:"name,key"`
	Paused    bool      `db:"paused"`
	ResumedAt time.Time `db:"resumed_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (t tables) advance(ctx context.Context, key string, to int64) (reading, error) {
	return state.Query(ctx, t.Store, func(tx *table.Tx) reading {
		if to > 0 {
			positionRows.Lock(tx, key)
		}
		stored := readPosition(tx, key)
		if to > stored.value {
			stored.value = to
			positionRows.Put(tx, positionRow{Key: key, At: time.UnixMilli(to), ExpiresAt: tx.Now().Add(positionRetention)})
		}
		return stored
	})
}

func (t tables) read(ctx context.Context, keys ...string) ([]reading, error) {
	return state.Query(ctx, t.Store, func(tx *table.Tx) (all []reading) {
		for _, key := range keys {
			positionRows.Load(tx, positionRow{Key: key})
		}
		for _, key := range keys {
			all = append(all, readPosition(tx, key))
		}
		return all
	})
}

func readPosition(tx *table.Tx, key string) reading {
	row, _ := positionRows.Get(tx, positionRow{Key: key})
	if isAhead(tx, row.At) {
		return reading{now: nowOf(tx), wasAhead: true}
	}
	return reading{value: toMillis(row.At), now: nowOf(tx)}
}

func (t tables) pause(ctx context.Context, name string, action pauseAction) (paused bool, resumed int64, err error) {
	stored, err := state.Query(ctx, t.Store, func(tx *table.Tx) pauseRow {
		pauseRows.Lock(tx, name)
		row, _ := pauseRows.Get(tx, pauseRow{Name: name})
		switch {
		case action == setPause:
			row = pauseRow{Name: name, Paused: true}
		case action == endPause && row.Paused, isAhead(tx, row.ResumedAt):
			row = pauseRow{Name: name, ResumedAt: nowOf(tx), ExpiresAt: tx.Now().Add(positionRetention)}
		default:
			return row
		}
		pauseRows.Put(tx, row)
		return row
	})
	return stored.Paused, toMillis(stored.ResumedAt), err
}

// nowOf has milliseconds, as all times of schedules do.
func nowOf(tx *table.Tx) time.Time { return tx.Now().Truncate(time.Millisecond) }

// isAhead reports whether a time comes from a wrong clock.
func isAhead(tx *table.Tx, at time.Time) bool { return at.Sub(nowOf(tx)) > clockTolerance }

// toMillis and fromMillis let 0 stand for no time.
func toMillis(at time.Time) int64 { return max(at.UnixMilli(), 0) }

func fromMillis(millis int64) time.Time {
	if millis <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(millis)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
