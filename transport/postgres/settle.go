package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
)

// Each statement changes a row only under the claim of its delivery, so a repeat changes nothing.
// A requeued row keeps the claim, as evidence for such a repeat.
const (
	deleteDone = `DELETE FROM {schema}.consumer_jobs WHERE ` + isClaimed + ` RETURNING id, claim, finished`

	retryRow = `UPDATE {schema}.consumer_jobs SET owner = NULL, crashes = 0, reviewed = true,
			body = coalesce($3, body), direct = direct AND $3 IS NULL, priority = $4,
			due_at = clock_timestamp() + $5::bigint * interval '1 microsecond'
		WHERE id = $1 AND claim = $2 AND owner <> 0`

	releaseRow = `UPDATE {schema}.consumer_jobs SET owner = NULL, body = coalesce($3, body), direct = direct AND $3 IS NULL,
			crashes = CASE WHEN $4 THEN 0 ELSE crashes END
		WHERE id = $1 AND claim = $2 AND owner <> 0`

	// Claims of other workers lock a row for a moment. A handler's transaction may do so for long.
	limitLockWait = `SELECT set_config('lock_timeout', '250ms', true)`

	lockFreeRows = `SELECT id FROM {schema}.consumer_jobs WHERE ` + isClaimed + ` FOR UPDATE SKIP LOCKED`
)

var errRowLocked = errors.New("an open transaction has locked the job's row")

// settlement is one item of a batch, and what has become of it.
type settlement struct {
	core.Settlement
	row *claimedRow
	// refusal says why the transaction has left the item out, or is nil.
	refusal error
	changed int64 // 1 if it was applied
	result  error

	// wasFinished is the column finished of the row that a done settlement has deleted.
	wasFinished bool
}

// Settle applies the batch in one transaction, or in several if it is large.
func (s *source) Settle(batch []core.Settlement, done func(i int, err error)) {
	s.unfinished.Add(1)
	go func() {
		items := make([]settlement, len(batch))
		var open []*settlement
		for i, item := range batch {
			items[i] = settlement{Settlement: item, row: rowOf(item.D)}
			items[i].result = s.check(&items[i])
			if items[i].result == nil {
				open = append(open, &items[i])
			}
		}
		for chunk := range slices.Chunk(open, maxBatch) {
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
func (s *source) check(item *settlement) error {
	switch {
	case item.row.lease.isLost():
		return core.ErrStale
	case s.open.Err() != nil:
		return core.ErrClosed
	case item.Verdict < core.VerdictDone || item.Verdict > core.VerdictRelease:
		return fmt.Errorf("unknown verdict %d", item.Verdict)
	}
	return checkSize(item.Next)
}

// settle sets the result of each item.
func (s *source) settle(items []*settlement) {
	ctx, cancel := context.WithTimeout(s.open, commandTimeout)
	defer cancel()
	skipLocked := false
	for _, item := range items {
		item.row.lease.beginSettling(item.row)
		skipLocked = skipLocked || item.row.locked
	}
	err := s.apply(ctx, items, skipLocked)
	// One handler's open transaction must not hold up the batch. Skipping locked rows costs a round trip, so
	// it begins only after a lock was met.
	if pgsql.Code(err) == codeLockTimeout && !skipLocked {
		err = s.apply(ctx, items, true)
	}
	if err != nil {
		for _, item := range items {
			// The transaction may have committed although its reply is lost.
			item.row.inDoubt = item.row.inDoubt || !wasNotSent(err)
			item.result = s.driver.wrap("settle a job of "+s.binding.Queue, err)
		}
		return
	}
	s.explain(ctx, slices.DeleteFunc(slices.Clone(items), func(item *settlement) bool { return item.changed > 0 }))
	s.warnOfRollbacks(items)
	requeued := false
	for _, item := range items {
		if item.result == nil || errors.Is(item.result, core.ErrStale) {
			item.row.lease.forget(item.row)
		}
		// The job is due again at its old position, which the cursor may have passed.
		if item.Verdict == core.VerdictRelease || (item.returnsToKey() && item.Delay <= 0) {
			s.cursor.rewind()
		}
		// The next job of its key may have its turn now.
		if item.row.isOrdered() {
			s.wake()
		}
		requeued = requeued || item.requeues()
	}
	if requeued {
		s.driver.watcher.announce(s.binding.Queue)
	}
}

func (item *settlement) requeues() bool {
	return item.Verdict != core.VerdictDone && item.Verdict != core.VerdictDead
}

// apply runs the transaction. It takes one round trip, unless it skips locked rows or limits dead letters.
func (s *source) apply(ctx context.Context, items []*settlement, skipLocked bool) error {
	tx := pgsql.Begin(s.driver.work)
	defer tx.Close()
	// A first try that was rolled back may have set these.
	for _, item := range items {
		item.refusal = nil
		item.changed = 0
	}
	limit := deadLetterLimit{policy: s.binding.DeadLetters, queue: s.binding.Queue}
	err := limit.reserve(ctx, tx, items)
	if err == nil && skipLocked {
		err = refuseLocked(ctx, tx, items)
	}
	if err != nil {
		return err
	}
	tx.Queue(pgsql.Exec(limitLockWait))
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
			tx.Queue(pgsql.Exec(releaseFinished, item.row.id, item.row.claim), deadLetterStatement(item))
		default:
			tx.Queue(s.statementFor(item))
			requeued = requeued || item.requeues()
		}
	}
	if len(finished) > 0 {
		tx.Queue(deleteStatement(finished))
	}
	if s.keys != nil {
		tx.Queue(s.keyStatements(items)...)
	}
	limit.dropOldest(tx)
	if requeued {
		tx.Queue(s.driver.notification(s.binding.Queue))
	}
	err = tx.Commit(ctx)
	if err == nil && len(limit.dropped) > 0 {
		s.health.whileOpen(func(n core.Notices) {
			n.Event(&core.Event{Kind: core.EventDeadOverflow, N: len(limit.dropped), IDs: limit.droppedIDs()})
		})
	}
	return err
}

func (s *source) statementFor(item *settlement) pgsql.Statement {
	r := item.row
	if item.Verdict == core.VerdictRelease {
		return counted(&item.changed, releaseRow, r.id, r.claim, item.Next, item.Progressed)
	}
	if item.returnsToKey() {
		return counted(&item.changed, holdRow, r.id, r.claim, item.Next)
	}
	return counted(&item.changed, retryRow, r.id, r.claim, item.Next, retryLevel(r.level, item.Next), microseconds(keyqueue.DelayOutsideKey(&item.Settlement)))
}

func rowsOf(items []*settlement) []*claimedRow {
	rows := make([]*claimedRow, len(items))
	for i, item := range items {
		rows[i] = item.row
	}
	return rows
}

func deleteStatement(items []*settlement) pgsql.Statement {
	type key struct{ id, claim int64 }
	byKey := make(map[key]*settlement, len(items))
	for _, item := range items {
		byKey[key{id: item.row.id, claim: item.row.claim}] = item
	}
	var deleted key
	var finished bool
	columns := []any{&deleted.id, &deleted.claim, &finished}
	ids, claims := keysOf(rowsOf(items))
	return query(func(row pgsql.Row) error {
		err := row.Scan(columns...)
		if err == nil {
			byKey[deleted].changed = 1
			byKey[deleted].wasFinished = finished
		}
		return err
	}, deleteDone, ids, claims)
}

// refuseLocked locks the rows that are free, and leaves the others out of the transaction.
func refuseLocked(ctx context.Context, tx *pgsql.Tx, items []*settlement) error {
	var free []int64
	ids, claims := keysOf(rowsOf(items))
	err := tx.Send(ctx, pgsql.Column(&free, lockFreeRows, ids, claims))
	for _, item := range items {
		item.row.locked = !slices.Contains(free, item.row.id)
		if item.row.locked {
			item.refusal = errRowLocked
		}
	}
	return err
}
