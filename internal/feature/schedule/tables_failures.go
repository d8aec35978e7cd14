package schedule

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

var (
	failureRows    = table.New[failureRow]("consumer_schedule_failures")
	failuresByTime = failureRows.By("kind", "failed_at")
)

type failureRow struct {
	Kind      string    `db:"kind,key"`
	Name      string    `db:"name,key"`
	Cause     string    `db:"cause"`
	FailedAt  time.Time `db:"failed_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

func (list failureList) keyOf(name string) failureRow { return failureRow{Kind: list.kind, Name: name} }

// noteFailures writes nothing for the usual note, which is the success of a schedule that has not failed.
func (t tables) noteFailures(ctx context.Context, list failureList, failures []failure) error {
	return t.Update(ctx, func(tx *table.Tx) {
		failureRows.Lock(tx, list.kind)
		for _, f := range failures {
			failureRows.Load(tx, list.keyOf(f.name))
		}
		hasGrown := false
		for _, f := range failures {
			row, exists := failureRows.Get(tx, list.keyOf(f.name))
			if f.cause != "" {
				row.Cause = f.cause
				row.FailedAt = nowOf(tx)
				row.ExpiresAt = nowOf(tx).Add(list.retention)
				failureRows.Put(tx, row)
				hasGrown = hasGrown || !exists
			} else if exists {
				failureRows.Delete(tx, row)
			}
		}
		if hasGrown {
			dropOldestFailures(tx, list)
		}
	})
}

// dropOldestFailures bounds a list, whose names come from jobs.
func dropOldestFailures(tx *table.Tx, list failureList) {
	excess := failuresByTime.Count(tx, table.Of(list.kind)) - list.limit
	if excess > 0 {
		failuresByTime.Clear(tx, table.Range{Equal: []any{list.kind}, Limit: excess})
	}
}

func (t tables) readFailures(ctx context.Context, list failureList, names []string) ([]failure, error) {
	return state.Query(ctx, t.Store, func(tx *table.Tx) (found []failure) {
		for _, name := range names {
			failureRows.Load(tx, list.keyOf(name))
		}
		for _, name := range names {
			row, exists := failureRows.Get(tx, list.keyOf(name))
			if exists {
				found = append(found, failure{name: name, cause: row.Cause, at: row.FailedAt})
			}
		}
		return found
	})
}

func (t tables) latestFailures(ctx context.Context, list failureList, limit int) ([]string, error) {
	if limit == 0 { // a range would take that for no limit
		return nil, nil
	}
	return state.Query(ctx, t.Store, func(tx *table.Tx) (names []string) {
		for _, row := range failuresByTime.Scan(tx, table.Range{Equal: []any{list.kind}, Descending: true, Limit: limit}) {
			names = append(names, row.Name)
		}
		return names
	})
}
