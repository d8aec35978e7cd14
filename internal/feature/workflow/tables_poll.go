package workflow

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// auditTurn is how long a host that has failed during its turn delays the audit.
	auditTurn = 5 * time.Second
	// minAuditAge spares most workflows the audit.
	minAuditAge = 3 * time.Second
	// dueRuns is the most runs in an agenda with a timer that has passed, and the most with abandoned work.
	dueRuns = 50
)

// poll reads first and writes in a second transaction, so that a full server still replies.
func (t *tables) poll(ctx context.Context) (*agenda, error) {
	var a *agenda
	var inUse, turnIsDue bool
	err := t.Update(ctx, func(tx *table.Tx) {
		var sum totalsRow
		sum, inUse = sumTotals(tx)
		a, turnIsDue = nil, false
		if sum.Stored > 0 {
			a, turnIsDue = readAgenda(tx, sum)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case a == nil && inUse:
		return nil, t.Update(ctx, clearIfUnused)
	case turnIsDue:
		turn, _ := state.Query(ctx, t.Store, takeTurn) // the store logs it, and a later poll takes the turn
		a.hasTurn = turn.hasTurn
		a.audit = turn.audit
	}
	return a, nil
}

func readAgenda(tx *table.Tx, sum totalsRow) (a *agenda, turnIsDue bool) {
	a = &agenda{totals: sum.current(), ended: sum.ended()}
	auditRows.Load(tx, auditRow{})
	for _, index := range []table.Index[workflowRow]{workflowsByWork, workflowsByDue} {
		for _, w := range index.Scan(tx, table.Range{To: tx.Now(), Limit: dueRuns}) {
			a.due = append(a.due, w.Run)
		}
	}
	for _, queue := range queueRows.Scan(tx, table.Range{}) {
		a.watched = append(a.watched, queue.Process)
	}
	audit, _ := auditRows.Get(tx, auditRow{})
	return a, audit.isTurnDue(tx.Now())
}

// isTurnDue is also true if the clock has gone back.
func (a auditRow) isTurnDue(now time.Time) bool {
	return !a.NextTurnAt.After(now) || a.NextTurnAt.Sub(now) > 2*auditTurn
}

// takeTurn gives one caller at a time the next runs to audit.
func takeTurn(tx *table.Tx) (a agenda) {
	tx.CommitAsync()
	lockAudit(tx)
	audit, found := auditRows.Get(tx, auditRow{})
	if !audit.isTurnDue(tx.Now()) || !found && !hasTotals(tx) {
		return a
	}
	audit.NextTurnAt = tx.Now().Add(auditTurn)
	a.hasTurn = true
	auditRows.Put(tx, audit)
	next := table.Range{Equal: []any{Running}, Limit: auditRuns}
	if !audit.DoneUpTo.IsZero() {
		next.After = audit.DoneUpTo
	}
	for _, w := range workflowsByState.Scan(tx, next) {
		if tx.Now().Sub(w.CreatedAt).Abs() > minAuditAge {
			a.audit = append(a.audit, w.Run)
		}
	}
	return a
}

// hasTotals reports whether clearIfUnused is still to come, which will delete the rows of the audit.
func hasTotals(tx *table.Tx) bool {
	_, found := totalsRows.First(tx, table.Range{})
	return found
}

// clearIfUnused leaves no row behind the last workflow, so that an idle poll reads one empty table.
func clearIfUnused(tx *table.Tx) {
	tx.CommitAsync()
	lockAudit(tx)
	setsOf(tx).clearTotals()
	if !hasTotals(tx) {
		queueRows.Clear(tx, table.Range{})
		auditRows.Delete(tx, auditRow{})
	}
}

func (t *tables) report(ctx context.Context, reports []queueReport) error {
	sent := time.Now()
	return t.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync() // hosts keep reporting
		// The clock is read before the wait for the lock. Otherwise an idle time would move past
		// the release of steps that came after it.
		clockOffset := tx.Now().Sub(sent)
		onStoreClock := func(at time.Time) time.Time {
			if at.IsZero() {
				return at
			}
			return at.Add(clockOffset)
		}
		lockAudit(tx)
		queues := readQueues(tx)
		for _, r := range reports {
			queue, isWatched := queues[r.process]
			if !isWatched {
				continue
			}
			if r.hasWorker {
				queue.ServedAt = tx.Now()
			}
			queue.IdleAt = later(queue.IdleAt, onStoreClock(r.idleAt))
			queue.EmptyAt = later(queue.EmptyAt, onStoreClock(r.emptyAt))
			queueRows.Put(tx, *queue)
		}
	})
}

// readQueues drops the times in the future, which come from a wrong clock.
func readQueues(tx *table.Tx) map[string]*queueRow {
	queues := map[string]*queueRow{}
	for _, queue := range queueRows.Scan(tx, table.Range{}) {
		for _, at := range []*time.Time{&queue.WatchedAt, &queue.ServedAt, &queue.IdleAt, &queue.EmptyAt} {
			if at.After(tx.Now()) {
				*at = time.Time{}
			}
		}
		queues[queue.Process] = &queue
	}
	return queues
}
