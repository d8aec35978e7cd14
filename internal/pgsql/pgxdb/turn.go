package pgxdb

import (
	"context"
	"fmt"
	"time"
)

// growAfter is how long callers wait for an open connection before the pool opens another.
const growAfter = 100 * time.Millisecond

// longBudgetWait is the wait for the budget at which a pool opens all its connections, well before calls time out.
const longBudgetWait = 3 * growAfter

// awaitTurn waits until the caller may take a connection from the pool. The budget sets the most connections, and the
// limiter keeps the pool below that while it has little to do. The caller then calls endTurn.
func (db *DB) awaitTurn(ctx context.Context) error {
	if db.budget == nil {
		return nil
	}
	began := time.Now()
	err := db.budget.take(ctx, db.use)
	if time.Since(began) >= longBudgetWait {
		db.limiter.LiftLimit()
	}
	if err == nil {
		err = db.limiter.Acquire(ctx, db.use == Urgent)
		if err == nil {
			return nil
		}
		db.budget.give(db.use)
	}
	return fmt.Errorf("wait for a free connection: %w", err)
}

func (db *DB) endTurn() {
	if db.budget != nil {
		db.limiter.Release()
		db.budget.give(db.use)
	}
}

// closeSpare closes idle connections until the pool has no more than it needs.
func (s *source) closeSpare(needed int) {
	spare := int(s.pool.Stat().TotalConns()) - needed
	if spare <= 0 {
		return
	}
	idle := s.pool.AcquireAllIdle(s.open)
	kept := max(len(idle)-spare, 0)
	for i, pooled := range idle {
		if i >= kept {
			closeSession(pooled.Conn())
		}
		pooled.Release()
	}
}
