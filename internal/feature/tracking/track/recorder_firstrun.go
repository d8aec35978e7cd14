package track

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Most jobs are published once and succeed at their first attempt. The outcome of the rules is then known without the
// record, so a database can write it unread. TestPostgresStore compares this short path with Rules.Apply.

// manyFirstRuns is the number from which a transaction of their own pays, if the batch has other updates too.
const manyFirstRuns = 32

// writeFirstRuns stores the updates that can take the short path, and returns the ids that need the general rules.
func (b *buffer) writeFirstRuns(ctx context.Context, ids []string, byID map[string][]*update, now time.Time) (left []string, err error) {
	database := b.store.Database()
	if database == nil {
		return ids, nil
	}
	runs := make([]recordstore.FirstRun, 0, len(ids))
	for _, id := range ids {
		updates := byID[id]
		if len(updates) == 1 && updates[0].isFirstRun() {
			runs = append(runs, b.firstRun(updates[0], now))
		} else {
			left = append(left, id)
		}
	}
	if len(runs) < min(len(ids), manyFirstRuns) {
		return ids, nil
	}
	refused, err := database.WriteFirstRuns(ctx, runs, now)
	return slices.Concat(left, refused), err
}

// isFirstRun reports whether recordstore.FirstRun can describe the update.
func (u *update) isFirstRun() bool {
	a := &u.Attempt
	isFirstAttempt := u.Ran && u.Step == 1 && a.Number == 1
	isStart := a.Outcome == "" && a.Version == 1 && u.Result == nil
	isSuccess := a.Outcome == core.OutcomeSuccess && a.Version <= 2
	hasReports := u.Progress != nil || u.Checkpointed != nil || len(u.Logs) > 0 || u.Reason != "" || a.Error != ""
	if !isFirstAttempt || hasReports || u.Foreign {
		return false
	}
	// The store would refuse these, because their records have more bookkeeping.
	if u.Publisher != "" || duplicate.UniqueKey(u.Job) != "" || jobrecord.RemovesOnComplete(u.Job) {
		return false
	}
	return isStart || isSuccess
}

func (b *buffer) firstRun(u *update, now time.Time) recordstore.FirstRun {
	run := recordstore.FirstRun{
		ID: u.Job.ID, Process: u.Process, Type: errtext.CutEnd(u.Job.Type, jobrecord.MaxTypeBytes), Identity: u.Identity,
		Address: u.Place.Address, Worker: u.Attempt.Worker, MaxAttempts: cmp.Or(u.MaxAttempts, u.Job.MaxAttempts),
		FollowsStart: u.Attempt.Version > 1, StartedAt: u.At, Due: now.Add(jobrecord.ActiveLease), Events: make([]jobrecord.Event, 0, 2),
	}
	emit := func(name tracking.EventName, state tracking.State, percent int, at time.Time) {
		run.Events = append(run.Events, jobrecord.Event{
			Name: string(name), Time: at, JobID: run.ID, Process: run.Process, Type: run.Type, State: string(state), Attempt: 1, Progress: percent,
		})
	}
	if !run.FollowsStart {
		emit(tracking.EventStart, tracking.StateActive, 0, run.StartedAt)
	}
	if u.Attempt.Outcome == core.OutcomeSuccess {
		run.FinishedAt = u.Attempt.FinishedAt
		run.Result = u.Result
		run.Due = run.FinishedAt.Add(b.rules.Retention(jobrecord.StateComplete))
		emit(tracking.EventComplete, tracking.StateComplete, 100, run.FinishedAt)
	}
	return run
}
