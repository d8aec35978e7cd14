package pgxdb

import (
	"context"
	_ "embed"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// vacuumAfter is the number of dead rows that a pool leaves between two looks at the tables.
	vacuumAfter = 20_000
	// vacuumRest is the pause after a vacuum, as a multiple of its duration. It limits the cost
	// while an old snapshot keeps the rows.
	vacuumRest    = 10
	vacuumTimeout = time.Minute
	// minVacuumingLimit has a second connection for jobs, which go on during a vacuum.
	minVacuumingLimit = 4
)

//go:embed bloated.sql
var selectBloated string

// vacuumer frees the space of dead rows while jobs end quickly. Autovacuum visits a database only once a minute, in
// which the tables can grow to several times the size of their live rows. It is safe for concurrent use.
type vacuumer struct {
	deadRows atomic.Int64
	running  atomic.Bool
}

// noteDeadRows starts a vacuum in the background when it is time. An application's pool makes none.
func (db *DB) noteDeadRows(n int) {
	v := &db.vacuumer
	if n == 0 || db.budget == nil || v.deadRows.Add(int64(n)) < vacuumAfter || !v.running.CompareAndSwap(false, true) {
		return
	}
	v.deadRows.Store(0)
	go func() {
		defer v.running.Store(false)
		began := time.Now()
		_ = db.For(Jobs).vacuum() // Autovacuum makes up for it.
		wait.Sleep(db.open, vacuumRest*time.Since(began))
	}()
}

func (db *DB) vacuum() error {
	if db.budget.pooledLimit() < minVacuumingLimit {
		return nil
	}
	ctx, cancel := context.WithTimeout(db.open, vacuumTimeout)
	defer cancel()
	ours := slices.Concat(pgsql.Queues.Tables(), pgsql.Keys.Tables(), pgsql.State.Tables(), pgsql.Tracking.Tables())
	var tables []string
	err := pgsql.RunAlone(ctx, db, pgsql.Column(&tables, selectBloated, db.schema, ours))
	if err != nil || len(tables) == 0 {
		return err
	}
	// Truncation would lock out all writers, for pages that they are about to need again.
	sql := "VACUUM (SKIP_LOCKED, TRUNCATE false, PARALLEL 0) " + strings.Join(tables, ", ")
	return pgsql.RunBare(ctx, db, pgsql.Statement{SQL: sql, Once: true})
}
