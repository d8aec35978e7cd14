package outbox

import (
	"context"
	"database/sql"
	"time"

	"github.com/goconsumer/consumer/internal/sqldb"
)

// Backlog describes the rows of one process that have not become jobs.
type Backlog struct {
	// Age is that of the next row, or 0 if there is none.
	Age time.Duration
	// Rejected counts the recent ones among the last thousand rejected rows.
	Rejected int64
}

// ReadBacklogs returns the backlogs by process. Its cost does not grow with their size.
func ReadBacklogs(ctx context.Context, db *sqldb.DB, recent time.Duration) (map[string]Backlog, error) {
	const maxNames = 1000
	all := map[string]Backlog{}
	queries := queriesFor(db.Dialect)
	return all, db.Read(ctx, func(tx *sqldb.Tx) error {
		var process string
		err := tx.Each(ctx, queries.ages(), []any{maxNames}, func(rows *sql.Rows) (bool, error) {
			var seconds sql.NullFloat64
			err := rows.Scan(&process, &seconds)
			all[process] = Backlog{Age: time.Duration(seconds.Float64 * float64(time.Second))}
			return true, err
		})
		if err != nil {
			return err
		}
		return tx.Each(ctx, queries.rejections(), []any{recent.Seconds()}, func(rows *sql.Rows) (bool, error) {
			var rejected int64
			err := rows.Scan(&process, &rejected)
			all[process] = Backlog{Age: all[process].Age, Rejected: rejected}
			return true, err
		})
	})
}
