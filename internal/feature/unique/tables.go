package unique

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// watchedRow is a key that is taken until its job finishes.
type watchedRow struct {
	Process string    `db:"process,key"`
	Owner   string    `db:"owner,key"`
	Key     string    `db:"key,key"`
	JobID   string    `db:"job_id"`
	DueAt   time.Time `db:"due_at"`
}

var (
	watchedRows  = table.New[watchedRow]("consumer_unique_jobs")
	watchedByDue = watchedRows.By("process", "due_at")
)

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (s tables) apply(ctx context.Context, process string, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	var freed []state.Claim
	rows := make([]watchedRow, len(changes))
	for i, c := range changes {
		rows[i] = watchedRow{Process: process, Owner: c.claim.Owner, Key: c.claim.Key, JobID: c.claim.JobID}
		if c.freed {
			freed = append(freed, c.claim)
		}
	}
	err := s.Update(ctx, func(tx *table.Tx) {
		watchedRows.LockRows(tx, rows...)
		for i, c := range changes {
			row, listed := watchedRows.Get(tx, rows[i])
			switch {
			case c.kind == changeRemove:
				watchedRows.Delete(tx, row)
			case c.kind == changeSet || listed:
				row.DueAt = tx.Now().Add(max(c.delay, 0))
				watchedRows.Put(tx, row)
			}
		}
	})
	if err != nil {
		return err
	}
	return s.Finish(ctx, freed...)
}

func (s tables) processes(ctx context.Context) ([]string, error) {
	if _, wasEmpty := s.WasEmpty(watchedRows.Name()); wasEmpty {
		return nil, nil
	}
	return state.Query(ctx, s.Store, func(tx *table.Tx) (overdue []string) {
		earliest, found := watchedByDue.First(tx, table.Range{})
		for found {
			if !earliest.DueAt.After(tx.Now()) {
				overdue = append(overdue, earliest.Process)
			}
			earliest, found = watchedByDue.First(tx, table.Range{After: earliest.Process})
		}
		return overdue
	})
}

func (s tables) overdue(ctx context.Context, process string, age time.Duration, limit int) ([]state.Claim, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) (claims []state.Claim) {
		due := table.Range{Equal: []any{process}, To: tx.Now().Add(-max(age, 0)), Limit: limit}
		for _, row := range watchedByDue.Scan(tx, due) {
			claims = append(claims, state.Claim{Key: row.Key, Owner: row.Owner, JobID: row.JobID, Owned: true})
		}
		return claims
	})
}
