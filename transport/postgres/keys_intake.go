package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// A worker that has lost a batch to another one pauses for up to maxYield, so that one of them goes on alone.
	maxYield = 200 * time.Millisecond
	// intakeRetry is the pause after an error.
	intakeRetry = 500 * time.Millisecond
)

// runIntake files the due jobs of a keyed queue under their keys, until the source stops. It does not depend on free
// slots, so a job does not wait behind a backlog that has arrived earlier.
//
// In an ordered queue each batch starts at the front, so a job cannot overtake one that had committed before it. A fair
// queue skips the rows that it has filed, which an open snapshot keeps, and the watcher finds a job that appears among them.
func (s *source) runIntake() {
	ctx := s.fetching
	var scans scanBudget
	start := front
	for ctx.Err() == nil {
		if s.keys.isOrdered || s.keys.rewindsIntake.Swap(false) {
			start = front
		}
		batch, err := s.fileNext(ctx, start)
		if err == nil {
			start = batch.nextStart()
		}
		scans.record(batch.clock.took())
		if pgsql.Code(err) != codeLockTimeout && ctx.Err() == nil {
			s.health.setIntakeError(s.explainIntake(err))
		}
		switch {
		case err != nil:
			wait.Sleep(ctx, intakeRetry)
		case batch.read == 0:
			// Every publish to the queue wakes the intake, and a scan from the front passes the rows that were filed before.
			wait.Sleep(ctx, min(scans.pause()/2, intakeRetry))
			notify.Wait(ctx, s.keys.hasUnfiled)
		case batch.filed == 0:
			wait.Sleep(ctx, rand.N(maxYield))
		}
	}
}

func (s *source) wakeIntake() {
	if s.keys != nil {
		notify.Wake(s.keys.hasUnfiled)
	}
}

func (s *source) explainIntake(err error) error {
	if errors.Is(err, core.ErrDecodeLater) {
		return err
	}
	return s.driver.wrap("file the jobs of "+s.binding.Queue+" under their keys", err)
}

// intakeBatch is the result of fileNext.
type intakeBatch struct {
	read, filed int
	// first is the oldest row that was read.
	first position
	clock serverTime
}

// nextStart includes the rows of this batch, because it may not have filed them all.
func (b intakeBatch) nextStart() position {
	recent := position{due: pgtype.Timestamptz{Time: b.clock.began.Add(-commitLag), Valid: true}}
	if b.read > 0 && b.first.compare(recent) < 0 {
		return b.first
	}
	return recent
}

// fileNext files the oldest jobs that are not filed, from the due time of start on.
func (s *source) fileNext(ctx context.Context, start position) (batch intakeBatch, err error) {
	ctx, cancel := wait.WithGrace(ctx, claimGrace, commandTimeout)
	defer cancel()
	b := &s.binding
	var rows []jobRow
	err = run(ctx, s.driver.work, readRows(&rows, selectUnfiled, b.Queue, s.keys.isOrdered, maxBatch, maxBatchBytes, start.due), batch.clock.read())
	batch.read = len(rows)
	if err != nil || len(rows) == 0 {
		return batch, err
	}
	batch.first = rows[0].position
	file, err := fileStatement(ctx, b, rows)
	if err != nil {
		return batch, err
	}
	tx := pgsql.Begin(s.driver.work)
	defer tx.Close()
	tx.CommitAsync()
	err = tx.Commit(ctx, pgsql.Exec(limitLockWait), file.Into(&batch.filed), s.driver.notification(b.Queue))
	if err == nil && batch.filed > 0 {
		s.driver.watcher.announce(b.Queue)
	}
	return batch, err
}

// fileStatement files rows, which are in their order, up to the first whose key cannot be found now.
func fileStatement(ctx context.Context, b *core.Binding, rows []jobRow) (pgsql.Statement, error) {
	f := filing{binding: b}
	type keyedRow struct {
		jobRow
		keyPosition int32
	}
	var filed []keyedRow
	for _, r := range rows {
		var d core.Delivery
		r.fill(&d, b)
		keyPosition, level, err := f.add(ctx, &d, r.level)
		if err != nil && len(filed) == 0 {
			return pgsql.Statement{}, fmt.Errorf("find the key of %s: %w", d.Ref, err)
		}
		if err != nil {
			break
		}
		r.level = level
		filed = append(filed, keyedRow{jobRow: r, keyPosition: keyPosition})
	}
	slices.SortFunc(filed, func(a, b keyedRow) int { return cmp.Compare(a.id, b.id) })
	ids := make([]int64, len(filed))
	dues := make([]pgtype.Timestamptz, len(filed))
	keyPositions := make([]int32, len(filed))
	priorities := make([]int16, len(filed))
	for i, r := range filed {
		ids[i] = r.id
		dues[i] = r.due
		keyPositions[i] = r.keyPosition
		priorities[i] = r.level
	}
	return f.statement(fileRows, arguments{"row_ids": ids, "due_times": dues, "key_positions": keyPositions, "priorities": priorities}), nil
}
