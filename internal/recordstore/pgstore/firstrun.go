package pgstore

import (
	"cmp"
	"context"
	_ "embed"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

//go:embed sql/first_runs.sql
var firstRunsSQL string

var firstRuns = pgsql.NewCarrier(firstRunsSQL, 18)

// WriteFirstRuns implements recordstore.Database.
func (s *Store) WriteFirstRuns(ctx context.Context, runs []recordstore.FirstRun, now time.Time) (refused []string, err error) {
	isStored := make([]bool, len(runs))
	var parts errgroup.Group
	parts.SetLimit(recordstore.PartsAtOnce)
	for from := 0; from < len(runs); from += commitBatch {
		part := runs[from:min(from+commitBatch, len(runs))]
		parts.Go(func() error { return s.commitFirstRuns(ctx, part, now, isStored[from:]) })
	}
	err = parts.Wait()
	for i := range runs {
		if !isStored[i] {
			refused = append(refused, runs[i].ID)
		}
	}
	return refused, err
}

// commitFirstRuns sets the element of isStored for each run that it stores.
func (s *Store) commitFirstRuns(ctx context.Context, runs []recordstore.FirstRun, now time.Time, isStored []bool) error {
	var stored []int32
	err := pgsql.Run(ctx, s.db, pgsql.LimitLockWait(shortLockWait), firstRunsStatement(runs, now).Into(&stored))
	if isLockFailure(err) { // Modify finds the locked row, and stores the others.
		return nil
	}
	if err != nil {
		return err
	}
	for _, position := range stored {
		isStored[position] = true
	}
	return nil
}

func firstRunsStatement(runs []recordstore.FirstRun, now time.Time) pgsql.Statement {
	type run = recordstore.FirstRun
	order := make([]int32, 0, len(runs))
	for i := range runs {
		if pgrecord.IsReadable(runs[i].Result) {
			order = append(order, int32(i))
		}
	}
	// All writers lock rows in one order.
	slices.SortFunc(order, func(a, b int32) int { return cmp.Compare(runs[a].ID, runs[b].ID) })
	statement := firstRuns.Exec(now, order,
		arrayOf(runs, order, func(r *run) string { return pgrecord.Name(r.ID) }),
		arrayOf(runs, order, func(r *run) string { return pgrecord.Name(r.Process) }),
		arrayOf(runs, order, func(r *run) string { return pgrecord.Name(r.Type) }),
		arrayOf(runs, order, func(r *run) int64 { return r.Identity.Revision }),
		arrayOf(runs, order, func(r *run) int64 { return int64(r.MaxAttempts) }),
		arrayOf(runs, order, func(r *run) time.Time { return r.StartedAt }),
		arrayOf(runs, order, func(r *run) time.Time { return cmp.Or(r.FinishedAt, time.Unix(0, 0)) }),
		arrayOf(runs, order, func(r *run) time.Time { return r.Due }),
		arrayOf(runs, order, attemptsBefore),
		arrayOf(runs, order, attemptsAfter),
		arrayOf(runs, order, func(r *run) string { return string(r.Result) }),
		arrayOf(runs, order, func(r *run) []byte { return encodeEvents([]recordstore.Row{{Events: r.Events}}) }),
		arrayOf(runs, order, func(r *run) int32 { return int32(len(r.Events)) }),
		arrayOf(runs, order, func(r *run) int64 { return max(r.FinishedAt.Sub(r.StartedAt), 0).Microseconds() }),
		arrayOf(runs, order, func(r *run) string { return pgrecord.FirstRunControl(r.Identity, r.Address, !r.FinishedAt.IsZero()) }),
		arrayOf(runs, order, func(r *run) string { return strings.TrimSuffix(pgrecord.FirstRunControl(r.Identity, "", false), "}") }),
	)
	statement.DeadRows = len(order)
	return statement
}

func arrayOf[T any](runs []recordstore.FirstRun, order []int32, value func(*recordstore.FirstRun) T) []T {
	return slicex.Map(order, func(position int32) T { return value(&runs[position]) })
}

func startOf(run *recordstore.FirstRun) jobrecord.Attempt {
	return jobrecord.Attempt{Number: 1, Version: 1, Worker: run.Worker, StartedAt: run.StartedAt}
}

// attemptsBefore returns what the column attempts must hold for the run to apply.
func attemptsBefore(run *recordstore.FirstRun) string {
	if !run.FollowsStart {
		return ""
	}
	return pgrecord.AttemptsColumn(startOf(run))
}

func attemptsAfter(run *recordstore.FirstRun) string {
	attempt := startOf(run)
	if run.FollowsStart {
		attempt.Version++
	}
	if !run.FinishedAt.IsZero() {
		attempt.FinishedAt = run.FinishedAt
		attempt.Outcome = core.OutcomeSuccess
	}
	return pgrecord.AttemptsColumn(attempt)
}
