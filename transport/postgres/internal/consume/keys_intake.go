package consume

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
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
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
func (s *Source) runIntake() {
	ctx := s.fetching
	var scans scan.Budget
	start := jobtable.Front
	for ctx.Err() == nil {
		if s.Keys.isOrdered || s.Keys.rewindsIntake.Swap(false) {
			start = jobtable.Front
		}
		batch, err := s.fileNext(ctx, start)
		if err == nil {
			start = batch.nextStart()
		}
		scans.Record(batch.clock.Took())
		if pgsql.Code(err) != broker.CodeLockTimeout && ctx.Err() == nil {
			s.health.setIntakeError(s.explainIntake(err))
		}
		switch {
		case err != nil:
			wait.Sleep(ctx, intakeRetry)
		case batch.read == 0:
			// Every publish to the queue wakes the intake, and a scan from the front passes the rows that were filed before.
			wait.Sleep(ctx, min(scans.Pause()/2, intakeRetry))
			notify.Wait(ctx, s.Keys.hasUnfiled)
		case batch.filed == 0:
			wait.Sleep(ctx, rand.N(maxYield))
		}
	}
}

func (s *Source) wakeIntake() {
	if s.Keys != nil {
		notify.Wake(s.Keys.hasUnfiled)
	}
}

func (s *Source) explainIntake(err error) error {
	if errors.Is(err, core.ErrDecodeLater) {
		return err
	}
	return s.db.Wrap("file the jobs of "+s.Binding.Queue+" under their keys", err)
}

// intakeBatch is the result of fileNext.
type intakeBatch struct {
	read, filed int
	// first is the oldest row that was read.
	first jobtable.Position
	clock scan.ServerTime
}

// nextStart includes the rows of this batch, because it may not have filed them all.
func (b intakeBatch) nextStart() jobtable.Position {
	recent := jobtable.Position{Due: pgtype.Timestamptz{Time: b.clock.Began.Add(-scan.CommitLag), Valid: true}}
	if b.read > 0 && b.first.Compare(recent) < 0 {
		return b.first
	}
	return recent
}

// fileNext files the oldest jobs that are not filed, from the due time of start on.
func (s *Source) fileNext(ctx context.Context, start jobtable.Position) (batch intakeBatch, err error) {
	ctx, cancel := wait.WithGrace(ctx, claimGrace, broker.CommandTimeout)
	defer cancel()
	b := &s.Binding
	var rows []jobtable.Row
	err = broker.Read(ctx, s.db.Work, jobtable.ReadRows(&rows, keytable.SelectUnfiled, b.Queue, s.Keys.isOrdered, broker.MaxBatch, broker.MaxBatchBytes, start.Due), batch.clock.Read())
	batch.read = len(rows)
	if err != nil || len(rows) == 0 {
		return batch, err
	}
	batch.first = rows[0].Position
	file, err := fileStatement(ctx, b, rows)
	if err != nil {
		return batch, err
	}
	tx := pgsql.Begin(s.db.Work)
	defer tx.Close()
	tx.CommitAsync()
	err = tx.Commit(ctx, broker.ShortLockWait, file.Into(&batch.filed), s.db.Notification(b.Queue))
	if err == nil && batch.filed > 0 {
		s.group.watcher.announce(b.Queue)
	}
	return batch, err
}

// fileStatement files rows, which are in their order, up to the first whose key cannot be found now.
func fileStatement(ctx context.Context, b *core.Binding, rows []jobtable.Row) (pgsql.Statement, error) {
	f := keytable.Filing{Binding: b}
	type keyedRow struct {
		jobtable.Row
		keyPosition int32
	}
	var filed []keyedRow
	for _, r := range rows {
		var d core.Delivery
		r.Fill(&d, b)
		keyPosition, level, err := f.Add(ctx, &d, r.Level)
		if err != nil && len(filed) == 0 {
			return pgsql.Statement{}, fmt.Errorf("find the key of %s: %w", d.Ref, err)
		}
		if err != nil {
			break
		}
		r.Level = level
		filed = append(filed, keyedRow{Row: r, keyPosition: keyPosition})
	}
	slices.SortFunc(filed, func(a, b keyedRow) int { return cmp.Compare(a.ID, b.ID) })
	ids := make([]int64, len(filed))
	dues := make([]pgtype.Timestamptz, len(filed))
	keyPositions := make([]int32, len(filed))
	priorities := make([]int16, len(filed))
	for i, r := range filed {
		ids[i] = r.ID
		dues[i] = r.Due
		keyPositions[i] = r.keyPosition
		priorities[i] = r.Level
	}
	return f.Statement(keytable.FileRows, keytable.Arguments{"row_ids": ids, "due_times": dues, "key_positions": keyPositions, "priorities": priorities}), nil
}
