package tablestore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// reconcileClaimTime is how long a host that has failed after its claim delays reconciliation.
	reconcileClaimTime = 5 * time.Second
	// minReconcileAge is the age below which a workflow is not reconciled, which spares most of them.
	minReconcileAge = 3 * time.Second
	// dueRuns is the most runs in an agenda with a timer that has passed, and the most with abandoned work.
	dueRuns = 50
)

// UsageTable names a table that is empty while no workflow is stored.
func UsageTable() string { return totalsRows.Name() }

// Poll reads first and writes in a second transaction, so that a full server still replies.
func (t *tables) Poll(ctx context.Context) (*model.Agenda, error) {
	var a *model.Agenda
	var inUse, isClaimable bool
	err := t.Update(ctx, func(tx *table.Tx) {
		var sum totalsRow
		sum, inUse = sumTotals(tx)
		a, isClaimable = nil, false
		if sum.Stored > 0 {
			a, isClaimable = readAgenda(tx, sum)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case a == nil && inUse:
		return nil, t.Update(ctx, clearIfUnused)
	case isClaimable:
		claimed, _ := state.Query(ctx, t.Store, claimReconciliation) // the store logs it, and a later poll makes the claim
		a.MustReconcile = claimed.MustReconcile
		a.ToReconcile = claimed.ToReconcile
	}
	return a, nil
}

func readAgenda(tx *table.Tx, sum totalsRow) (a *model.Agenda, isClaimable bool) {
	a = &model.Agenda{Totals: sum.current(), Ended: sum.ended()}
	reconcilerRows.Load(tx, reconcilerRow{})
	for _, index := range []table.Index[WorkflowRow]{workflowsByWork, workflowsByDue} {
		for _, w := range index.Scan(tx, table.Range{To: tx.Now(), Limit: dueRuns}) {
			a.Due = append(a.Due, w.Run)
		}
	}
	for _, s := range stepsBySignalDue.Scan(tx, table.Range{To: tx.Now(), Limit: model.CallSteps}) {
		a.TimedOut = append(a.TimedOut, s.job().Ref)
	}
	for _, queue := range queueRows.Scan(tx, table.Range{}) {
		a.Watched = append(a.Watched, queue.Process)
	}
	progress, _ := reconcilerRows.Get(tx, reconcilerRow{})
	return a, progress.isClaimable(tx.Now())
}

// isClaimable is also true if the clock has gone back.
func (a reconcilerRow) isClaimable(now time.Time) bool {
	return !a.NextClaimAt.After(now) || a.NextClaimAt.Sub(now) > 2*reconcileClaimTime
}

// claimReconciliation gives one caller at a time the next runs to reconcile.
func claimReconciliation(tx *table.Tx) (a model.Agenda) {
	tx.CommitAsync()
	lockReconciler(tx)
	progress, found := reconcilerRows.Get(tx, reconcilerRow{})
	if !progress.isClaimable(tx.Now()) || (!found && !hasTotals(tx)) {
		return a
	}
	progress.NextClaimAt = tx.Now().Add(reconcileClaimTime)
	a.MustReconcile = true
	reconcilerRows.Put(tx, progress)
	next := table.Range{Limit: model.MaxReconciledRuns}
	if !progress.DoneUpTo.IsZero() {
		next.After = progress.DoneUpTo
	}
	for _, w := range activeWorkflows.Scan(tx, next) {
		if tx.Now().Sub(w.CreatedAt).Abs() > minReconcileAge {
			a.ToReconcile = append(a.ToReconcile, w.Run)
		}
	}
	return a
}

// hasTotals reports whether clearIfUnused is still to come, which will delete the rows of the reconciler.
func hasTotals(tx *table.Tx) bool {
	_, found := totalsRows.First(tx, table.Range{})
	return found
}

// clearIfUnused leaves no row behind the last workflow, so that an idle poll reads one empty table.
func clearIfUnused(tx *table.Tx) {
	tx.CommitAsync()
	lockReconciler(tx)
	setsOf(tx).clearTotals()
	if !hasTotals(tx) {
		queueRows.Clear(tx, table.Range{})
		reconcilerRows.Delete(tx, reconcilerRow{})
	}
}

func (t *tables) Report(ctx context.Context, reports []model.QueueReport) error {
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
		lockReconciler(tx)
		queues := readQueues(tx)
		for _, r := range reports {
			queue, isWatched := queues[r.Process]
			if !isWatched {
				continue
			}
			if r.HasWorker {
				queue.ServedAt = tx.Now()
			}
			queue.IdleAt = model.Later(queue.IdleAt, onStoreClock(r.IdleAt))
			queue.EmptyAt = model.Later(queue.EmptyAt, onStoreClock(r.EmptyAt))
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
