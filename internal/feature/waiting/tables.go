package waiting

import (
	"context"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/table"
)

type reportRow struct {
	Process   string    `db:"process,key"`
	Owner     string    `db:"owner,key"`
	Report    string    `db:"report"` // JSON
	WrittenAt time.Time `db:"written_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

var reportRows = table.New[reportRow]("consumer_waiting_reports")

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

// write needs no lock, because only the owner writes its row.
func (s tables) write(ctx context.Context, process, owner string, r report) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		reportRows.Put(tx, reportRow{Process: process, Owner: owner, Report: string(text), WrittenAt: tx.Now(), ExpiresAt: tx.Now().Add(r.lifetime())})
	})
}

func (s tables) read(ctx context.Context, process string) ([]report, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) (all []report) {
		for _, row := range reportRows.Scan(tx, table.Of(process)) {
			r := report{age: max(tx.Now().Sub(row.WrittenAt), 0)}
			unreadable := json.Unmarshal([]byte(row.Report), &r)
			if unreadable == nil {
				all = append(all, r)
			}
		}
		return all
	})
}
