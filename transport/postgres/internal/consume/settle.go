package consume

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// Each statement changes a row only under the claim of its delivery, so a repeat changes nothing.
// A requeued row keeps the claim, as evidence for such a repeat.
const (
	RetryRow = `UPDATE {schema}.consumer_jobs SET owner = NULL, crashes = 0, reviewed = true,
			body = coalesce($3, body), direct = direct AND $3 IS NULL, priority = $4,
			due_at = clock_timestamp() + $5::bigint * interval '1 microsecond'
		WHERE id = $1 AND claim = $2 AND owner <> 0`

	ReleaseRow = `UPDATE {schema}.consumer_jobs SET owner = NULL, body = coalesce($3, body), direct = direct AND $3 IS NULL,
			crashes = CASE WHEN $4 THEN 0 ELSE crashes END
		WHERE id = $1 AND claim = $2 AND owner <> 0`

	LockFreeRows = `SELECT id FROM {schema}.consumer_jobs WHERE ` + lease.IsClaimed + ` FOR UPDATE SKIP LOCKED`
)

// DeleteDone follows the same rule.
var DeleteDone = pgsql.NewCarrier(`DELETE FROM {schema}.consumer_jobs WHERE {settings} AND `+lease.IsClaimed+` RETURNING id, claim, finished`, 2)

// ErrRowLocked is the result of a settlement that another transaction holds up.
var ErrRowLocked = errors.New("an open transaction has locked the job's row")

// settlement is one item of a batch, and what has become of it.
type settlement struct {
	core.Settlement
	row *lease.ClaimedRow
	// refusal says why the transaction has left the item out, or is nil.
	refusal error
	changed int64 // 1 if it was applied
	result  error

	// wasFinished is the column finished of the row that a done settlement has deleted.
	wasFinished bool
}

// Settle applies the batch in one transaction, or in several if it is large.
func (s *Source) Settle(batch []core.Settlement, done func(i int, err error)) {
	s.unfinished.Add(1)
	go func() {
		items := make([]settlement, len(batch))
		var open []*settlement
		for i, item := range batch {
			items[i] = settlement{Settlement: item, row: lease.RowOf(item.D)}
			items[i].result = s.check(&items[i])
			if items[i].result == nil {
				open = append(open, &items[i])
			}
		}
		for chunk := range slices.Chunk(open, broker.MaxBatch) {
			s.settle(chunk)
		}
		// The count falls before done is called. done may wait for Close, and Close waits for the count.
		s.unfinished.Add(-1)
		for i := range items {
			done(i, items[i].result)
		}
	}()
}

// check returns the result of an item that cannot be applied.
func (s *Source) check(item *settlement) error {
	switch {
	case item.row.Lease.IsLost():
		return core.ErrStale
	case s.open.Err() != nil:
		return core.ErrClosed
	case item.Verdict < core.VerdictDone || item.Verdict > core.VerdictRelease:
		return fmt.Errorf("unknown verdict %d", item.Verdict)
	}
	return jobtable.CheckSize(item.Next)
}

// settle sets the result of each item.
func (s *Source) settle(items []*settlement) {
	ctx, cancel := context.WithTimeout(s.open, broker.CommandTimeout)
	defer cancel()
	skipLocked := false
	for _, item := range items {
		item.row.Lease.BeginSettling(item.row)
		skipLocked = skipLocked || item.row.Locked
	}
	err := s.apply(ctx, items, skipLocked)
	// One handler's open transaction must not hold up the batch. Skipping locked rows costs a round trip, so
	// it begins only after a lock was met.
	if pgsql.Code(err) == broker.CodeLockTimeout && !skipLocked {
		err = s.apply(ctx, items, true)
	}
	if err != nil {
		for _, item := range items {
			// The transaction may have committed although its reply is lost.
			item.row.InDoubt = item.row.InDoubt || !broker.WasNotSent(err)
			item.result = s.db.Wrap("settle a job of "+s.Binding.Queue, err)
		}
		return
	}
	s.explain(ctx, slices.DeleteFunc(slices.Clone(items), func(item *settlement) bool { return item.changed > 0 }))
	s.warnOfRollbacks(items)
	requeued := false
	for _, item := range items {
		if item.result == nil || errors.Is(item.result, core.ErrStale) {
			item.row.Lease.Forget(item.row)
		}
		// The job is due again at its old position, which the cursor may have passed.
		if item.Verdict == core.VerdictRelease || (item.returnsToKey() && item.Delay <= 0) {
			s.Cursor.Rewind()
		}
		// The next job of its key may have its turn now.
		if item.row.IsOrdered() {
			s.wake()
		}
		requeued = requeued || item.requeues()
	}
	if requeued {
		s.group.watcher.announce(s.Binding.Queue)
	}
}

func (item *settlement) requeues() bool {
	return item.Verdict != core.VerdictDone && item.Verdict != core.VerdictDead
}

// apply runs the transaction. It takes one round trip, unless it skips locked rows, limits dead letters or has large ones.
func (s *Source) apply(ctx context.Context, items []*settlement, skipLocked bool) error {
	tx := pgsql.Begin(s.db.Work)
	defer tx.Close()
	// A first try that was rolled back may have set these.
	for _, item := range items {
		item.refusal = nil
		item.changed = 0
	}
	limit := deadtable.Limit{Policy: s.Binding.DeadLetters, Queue: s.Binding.Queue}
	err := reserveDeadLetters(ctx, &limit, tx, items)
	if err == nil && skipLocked {
		err = refuseLocked(ctx, tx, items)
	}
	if err != nil {
		return err
	}
	tx.Queue(broker.ShortLockWait)
	var finished []*settlement
	requeued := false
	for _, item := range items {
		if item.refusal != nil {
			continue
		}
		switch item.Verdict {
		case core.VerdictDone:
			finished = append(finished, item)
		case core.VerdictDead:
			err = queueDeadLetter(ctx, tx, item)
			if err != nil {
				return err
			}
		default:
			tx.Queue(s.statementFor(item))
			requeued = requeued || item.requeues()
		}
	}
	if len(finished) > 0 {
		tx.Queue(deleteStatement(finished))
	}
	if s.Keys != nil {
		tx.Queue(s.keyStatements(items)...)
	}
	limit.DropOldest(tx)
	if requeued {
		tx.Queue(s.db.Notification(s.Binding.Queue))
	}
	err = tx.Commit(ctx)
	if err == nil && len(limit.Dropped) > 0 {
		s.health.whileOpen(func(n core.Notices) {
			n.Event(&core.Event{Kind: core.EventDeadOverflow, N: len(limit.Dropped), IDs: limit.DroppedIDs()})
		})
	}
	return err
}

func (s *Source) statementFor(item *settlement) pgsql.Statement {
	r := item.row
	if item.Verdict == core.VerdictRelease {
		return broker.Counted(&item.changed, ReleaseRow, r.ID, r.Claim, item.Next, item.Progressed)
	}
	if item.returnsToKey() {
		return broker.Counted(&item.changed, holdRow, r.ID, r.Claim, item.Next)
	}
	return broker.Counted(&item.changed, RetryRow, r.ID, r.Claim, item.Next, jobtable.RetryLevel(r.Level, item.Next), broker.Microseconds(keyqueue.DelayOutsideKey(&item.Settlement)))
}

func rowsOf(items []*settlement) []*lease.ClaimedRow {
	rows := make([]*lease.ClaimedRow, len(items))
	for i, item := range items {
		rows[i] = item.row
	}
	return rows
}

func deleteStatement(items []*settlement) pgsql.Statement {
	type key struct{ id, claim int64 }
	byKey := make(map[key]*settlement, len(items))
	for _, item := range items {
		byKey[key{id: item.row.ID, claim: item.row.Claim}] = item
	}
	var deleted key
	var finished bool
	columns := []any{&deleted.id, &deleted.claim, &finished}
	statement := DeleteDone.Exec(lease.KeysOf(rowsOf(items)))
	statement.DeadRows = len(items)
	statement.Each = func(row pgsql.Row) error {
		err := row.Scan(columns...)
		if err == nil {
			byKey[deleted].changed = 1
			byKey[deleted].wasFinished = finished
		}
		return err
	}
	return statement
}

// refuseLocked locks the rows that are free, and leaves the others out of the transaction.
func refuseLocked(ctx context.Context, tx *pgsql.Tx, items []*settlement) error {
	var free []int64
	ids, claims := lease.KeysOf(rowsOf(items))
	err := tx.Send(ctx, pgsql.Column(&free, LockFreeRows, ids, claims))
	for _, item := range items {
		item.row.Locked = !slices.Contains(free, item.row.ID)
		if item.row.Locked {
			item.refusal = ErrRowLocked
		}
	}
	return err
}

// warnOfRollbacks tells of handlers that have called FinishInTx and ended their job without a commit.
func (s *Source) warnOfRollbacks(items []*settlement) {
	for _, item := range items {
		if item.Verdict == core.VerdictDone && item.changed > 0 && item.row.Marked.Load() && !item.wasFinished {
			s.warn("job.not_committed", "ref", item.D.Ref, "detail", "the job has ended, but the transaction of FinishInTx has not committed")
		}
	}
}
