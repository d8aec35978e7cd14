package tracking

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state/duplicate"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// Most jobs are published once and succeed at their first attempt. The outcome of the rules is then known without the
// record, so a database can write it unread. TestPostgresStore compares this short path with Options.apply.

// manyFirstRuns is the number from which a transaction of their own pays, if the batch has other updates too.
const manyFirstRuns = 32

// writeFirstRuns stores the updates that can take the short path, and returns the ids that need the general rules.
func (t *Tracker) writeFirstRuns(ctx context.Context, ids []string, byID map[string][]*update, now time.Time) (left []string, err error) {
	database := t.store.Database()
	if database == nil {
		return ids, nil
	}
	runs := make([]storage.FirstRun, 0, len(ids))
	for _, id := range ids {
		updates := byID[id]
		if len(updates) == 1 && updates[0].isFirstRun() {
			runs = append(runs, t.options.firstRun(updates[0], now))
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

// isFirstRun reports whether storage.FirstRun can describe the update.
func (u *update) isFirstRun() bool {
	a := &u.attempt
	isFirstAttempt := u.ran && u.step == 1 && a.Number == 1
	isStart := a.Outcome == "" && a.version == 1 && u.result == nil
	isSuccess := a.Outcome == core.OutcomeSuccess && a.version <= 2
	hasReports := u.progress != nil || u.checkpointed != nil || len(u.logs) > 0 || u.reason != "" || a.Error != ""
	if !isFirstAttempt || hasReports || u.tag != revisionTag {
		return false
	}
	// The store would refuse these, because their records have more bookkeeping.
	if u.publisher != "" || duplicate.UniqueKey(u.job) != "" || removesOnComplete(u.job) {
		return false
	}
	return isStart || isSuccess
}

func (o *Options) firstRun(u *update, now time.Time) storage.FirstRun {
	run := storage.FirstRun{
		ID: u.job.ID, Process: u.process, Type: core.CutText(u.job.Type, maxTypeBytes), Revision: u.revision,
		Address: u.place.Address, Worker: u.attempt.Worker, MaxAttempts: cmp.Or(u.maxAttempts, u.job.MaxAttempts),
		FollowsStart: u.attempt.version > 1, StartedAt: u.at, Due: now.Add(activeLease), Events: make([]storage.Event, 0, 2),
	}
	emit := func(name EventName, state State, percent int, at time.Time) {
		run.Events = append(run.Events, storage.Event{
			Name: string(name), Time: at, JobID: run.ID, Process: run.Process, Type: run.Type, State: string(state), Attempt: 1, Progress: percent,
		})
	}
	if !run.FollowsStart {
		emit(EventStart, StateActive, 0, run.StartedAt)
	}
	if u.attempt.Outcome == core.OutcomeSuccess {
		run.FinishedAt = u.attempt.FinishedAt
		run.Result = u.result
		run.Due = run.FinishedAt.Add(o.retention(StateComplete))
		emit(EventComplete, StateComplete, 100, run.FinishedAt)
	}
	return run
}
