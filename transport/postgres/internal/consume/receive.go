package consume

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

// claimGrace is how long a claim may continue after its Receive was interrupted. Abandoning it costs a
// connection.
const claimGrace = time.Second

// claimStatement ends its result with a row that has only the times at which the claim has begun and ended.
func claimStatement(order string) pgsql.Carrier {
	return pgsql.NewCarrier(`WITH claimed AS (UPDATE {schema}.consumer_jobs SET owner = $6, claim = $7
		WHERE {settings} AND ctid = ANY (`+jobtable.NextRows(`due_at <= now() AND owner IS NULL`, order)+`)
			AND EXISTS (SELECT FROM {schema}.consumer_leases WHERE id = $6 AND NOT closed)
			AND NOT EXISTS (SELECT FROM {schema}.consumer_paused_queues WHERE queue = $1)
		RETURNING `+jobtable.RowColumns+`)
		SELECT *, NULL AS ended_at FROM claimed UNION ALL SELECT 0, now(), 0::smallint, false, false, 0, NULL, clock_timestamp()`, 7)
}

// These statements claim the jobs of a queue without keys.
var (
	ClaimByPriority = claimStatement("")
	ClaimByTime     = claimStatement("ORDER BY job.due_at, job.id")
)

// Receive claims jobs, and waits for the watcher while there are none.
func (s *Source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	defer s.Idle.Store(false)
	// A further claim would most likely be empty, and the next job comes with a notification.
	if s.hasEmptied && len(s.Woken) == 0 && s.group.watcher.isListening.Load() {
		s.awaitJobs(ctx, s.wasRescan)
	}
	for ctx.Err() == nil && s.fetching.Err() == nil {
		if s.Keys != nil && !s.awaitTurn(ctx) {
			break
		}
		s.Idle.Store(false)
		select {
		case <-s.Woken:
			// The claim below finds the jobs that this wake-up announces.
		default:
		}
		deliveries, isRescan, err := s.Claim(ctx, min(limit, broker.MaxBatch))
		s.wakeOrder.NoteClaim(len(deliveries) > 0)
		isFull := fillsClaim(deliveries, limit)
		s.hasEmptied = s.Keys == nil && len(deliveries) > 0 && !isFull
		s.wasRescan = isRescan
		failedBefore := s.failing
		s.failing = err != nil
		switch {
		case err != nil && (ctx.Err() != nil || s.fetching.Err() != nil):
			return nil, nil
		case err != nil:
			return nil, s.db.Wrap("claim from "+s.Binding.Queue, err)
		case len(deliveries) > 0:
			s.noteActive(isFull)
			return deliveries, nil
		case failedBefore: // the engine is not ready until a Receive succeeds
			return nil, nil
		}
		if s.Keys == nil {
			s.awaitJobs(ctx, isRescan)
		} else if s.Keys.isExhausted {
			s.noteIdle()
		}
	}
	return nil, nil
}

// fillsClaim reports whether a claim has stopped at one of its limits.
func fillsClaim(deliveries []*core.Delivery, limit int) bool {
	size := 0
	for _, d := range deliveries {
		size += len(d.Body)
	}
	return len(deliveries) == min(limit, broker.MaxBatch) || size >= broker.MaxBatchBytes
}

// awaitJobs waits after a claim that has left no job. Only a rescan shows that the queue has no job.
func (s *Source) awaitJobs(ctx context.Context, isRescan bool) {
	var rescanDue <-chan time.Time
	if isRescan {
		s.noteIdle()
	} else {
		rescanDue = time.After(s.Cursor.untilRescan())
	}
	select {
	case <-s.Woken:
	case <-rescanDue:
	case <-ctx.Done():
	case <-s.fetching.Done():
	}
}

// noteActive follows a claim that has found jobs. The first full one may have met a burst, of which only the
// preferred workers know.
func (s *Source) noteActive(isFull bool) {
	s.active.Store(true)
	if !isFull || !s.wakeOrder.HasBackups() {
		return
	}
	wasKnown := s.knowsOfBurst.Swap(true)
	if !wasKnown {
		s.mayNeedHelp.Store(true)
		s.group.watcher.pollWithin(0)
	}
}

func (s *Source) noteIdle() {
	s.knowsOfBurst.Store(false)
	s.Idle.Store(true)
	wasActive := s.active.Swap(false)
	if wasActive {
		s.group.watcher.followUp(s)
	}
}

// Claim takes up to limit jobs, without waiting for any.
func (s *Source) Claim(ctx context.Context, limit int) (deliveries []*core.Delivery, isRescan bool, err error) {
	ctx, cancel := wait.WithGrace(ctx, claimGrace, broker.CommandTimeout)
	defer cancel()
	l, err := s.liveLease(ctx)
	if err != nil {
		return nil, false, err
	}
	after, isRescan := s.Cursor.Begin()
	token := lease.NewToken()
	deliveries, clock, err := s.take(ctx, l, token, after, limit)
	if err != nil {
		s.Cursor.Rewind()
		if !broker.WasNotSent(err) {
			l.AddLostClaim(token)
			s.group.Keeper.Hurry()
		}
		return nil, false, err
	}
	if isRescan {
		s.Cursor.RecordRescan(clock.Took())
	}
	return deliveries, isRescan, nil
}

// take makes one claim, and moves the cursor.
func (s *Source) take(ctx context.Context, l *lease.Lease, token int64, after jobtable.Starts, limit int) ([]*core.Delivery, scan.ServerTime, error) {
	if s.Keys != nil {
		filed, clock, err := s.claimTurns(ctx, l, token, after, limit)
		return s.deliverFiled(l, token, filed), clock, err
	}
	rows, clock, err := s.claimRows(ctx, l, token, after, limit)
	if err != nil || len(rows) == 0 {
		return nil, clock, err
	}
	slices.SortFunc(rows, jobtable.RunOrder(s.Binding.Priority))
	s.Cursor.advance(rows, s.Binding.Priority, clock.Began)
	return s.deliver(l, token, rows), clock, nil
}

// beginClaim returns a transaction that does not wait for the disk. A crash of the server can undo the claim, which
// leaves the jobs waiting. Their settlements then match no row, and the keeper cancels them.
func (s *Source) beginClaim() *pgsql.Tx {
	tx := pgsql.Begin(s.db.Work)
	tx.CommitAsync()
	tx.AllowSilence(s.options.Lease - renewalInterval([]*Source{s}))
	return tx
}

func (s *Source) claimRows(ctx context.Context, l *lease.Lease, token int64, after jobtable.Starts, limit int) (rows []jobtable.Row, clock scan.ServerTime, err error) {
	tx := s.beginClaim()
	defer tx.Close()
	carrier := ClaimByTime
	if s.Binding.Priority == core.PriorityLevels {
		carrier = ClaimByPriority
	}
	dues, ids := after.Columns()
	var r jobtable.Row
	var endedAt pgtype.Timestamptz
	columns := append(r.Columns(), &endedAt)
	claim := carrier.Exec(s.Binding.Queue, dues, ids, limit, broker.MaxBatchBytes, l.ID, token)
	claim.Each = func(result pgsql.Row) error {
		r.Body = nil
		err := result.Scan(columns...)
		if endedAt.Valid {
			clock = scan.ServerTime{Began: r.Due.Time, Ended: endedAt.Time}
		} else {
			rows = append(rows, r)
		}
		return err
	}
	err = tx.Commit(ctx, claim)
	return rows, clock, err
}

// deliver returns nothing if the lease has ended during the claim. The rows are then requeued with its others.
func (s *Source) deliver(l *lease.Lease, token int64, rows []jobtable.Row) []*core.Delivery {
	deliveries := make([]*core.Delivery, len(rows))
	claimed := make([]*lease.ClaimedRow, len(rows))
	lost := make(chan struct{})
	loseClaim := sync.OnceFunc(func() { close(lost) })
	for i := range rows {
		r := &rows[i]
		claimed[i] = &lease.ClaimedRow{Position: r.Position, DB: s.db, Lease: l, Claim: token, Level: r.Level, LoseClaim: loseClaim}
		deliveries[i] = &core.Delivery{Found: core.Count{N: int(r.Crashes), Exact: true}, Lost: lost, Native: claimed[i]}
		r.Fill(deliveries[i], &s.Binding)
		if s.Binding.StopOnOutage {
			deliveries[i].Lapsed = l.Term.Lapsed()
		}
	}
	l.Hold(claimed)
	if l.IsLost() {
		return nil
	}
	return deliveries
}
