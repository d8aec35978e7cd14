package waiting

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// This file keeps the count of waiting jobs right when an operator deletes or moves jobs.
//
// A job is postponed if it is due, but a limit has sent it back to the broker with a delay. Its engine reports it until
// that delay ends, and does not learn that the job was removed. So the operation stores a report of the postponed jobs
// that it has removed, and readers subtract that report. For example, the engines report 100 postponed jobs, and an
// operator moves 30 of them to another process. Readers then show 70.

// removalsOf returns the topic of the reports about postponed jobs that were removed from the queue of a process.
func removalsOf(process string) state.Topic { return state.Topic{Kind: "removed", Name: process} }

// answerChange returns the steps that this feature adds to one operation.
func (f *Feature) answerChange(kind host.ChangeKind) host.Answer {
	r := &removal{feature: f, tally: tally{}}
	switch kind {
	case host.Empty, host.Erase:
		return host.Answer{Commit: r.countBatch, Finish: r.writeReport}
	case host.Move:
		return host.Answer{Prepare: f.clearLimitDelays, Commit: r.countBatch, Finish: r.writeReport}
	case host.Cancel, host.Retry, host.Reschedule:
		return host.Answer{} // The old message stays at the broker, and a reader leaves out the stale ones.
	case host.Edit, host.Replay:
		return host.Answer{} // A job that has failed waits for no limit.
	}
	return host.Answer{}
}

// postponedSince returns the due time in a job's envelope, and whether the job is postponed. For example, at 12:01 a job
// is postponed if its envelope says 12:00 and the broker will deliver it at 12:05.
func postponedSince(job *host.ChangedJob) (due time.Time, isPostponed bool) {
	now := time.Now()
	due, hasDueTime := job.Old.DueAt()
	isDue := hasDueTime && !due.After(now)
	isDelayedAtBroker := job.Due.After(now)
	return due, isDue && isDelayedAtBroker
}

// clearLimitDelays makes postponed jobs ready when they are moved. Their delay comes from a limit of the source process,
// and the target process applies its own limits.
func (f *Feature) clearLimitDelays(_ context.Context, change *host.Change) error {
	source, err := f.Process(change.Process)
	if err != nil {
		return err
	}
	if !tellsPostponedJobs(source) {
		return nil
	}
	for _, job := range change.Jobs {
		_, isPostponed := postponedSince(job)
		if isPostponed && hasReliableDueTime(job.Old) {
			job.Delay = 0
		}
	}
	return nil
}

// tellsPostponedJobs is false if a process has no such jobs, or a library. That can delay a job without rewriting its
// envelope, and such a job only looks postponed.
func tellsPostponedJobs(p *config.Process) bool { return p.HoldsJobs() && p.Library == "" }

// hasReliableDueTime reports whether a job's producer writes meta.dueAt whenever it delays a job. Other producers delay
// a job only at the broker. That job looks postponed, but must not run early.
//
// A job without meta.dueAt can still come from one of our producers. They write the creation time in microseconds as well,
// and DueAt then returns that finer time, which differs from Created.
func hasReliableDueTime(job *core.Job) bool {
	due, _ := job.DueAt()
	created, _ := job.Created()
	return job.Meta.Get("dueAt") != nil || !due.Equal(created)
}

// removal counts the postponed jobs that one operation deletes from a queue or moves away.
type removal struct {
	feature *Feature
	tally   tally
}

// countBatch adds the postponed jobs of one batch. It skips a job that stays in its process and keeps its delay.
func (r *removal) countBatch(_ context.Context, c *host.Change) error {
	for _, job := range c.Jobs {
		due, isPostponed := postponedSince(job)
		staysPostponed := c.Target == c.Process && job.Delay > 0
		if isPostponed && !staysPostponed {
			r.tally.add(snapshot.Waiter{Due: due}, job.Due)
		}
	}
	return nil
}

// writeReport stores the count for the readers. If the write fails, the store logs the error. The removed jobs then count
// as waiting until their delays would have ended.
func (r *removal) writeReport(ctx context.Context, c *host.Change) {
	store, _, err := r.feature.Stores.FleetStore()
	if err != nil || len(r.tally) == 0 {
		return
	}
	removed := r.tally.report(nil, time.Now())
	_ = store.WriteReport(ctx, removalsOf(c.Process), state.NewOwner(), removed.lifetime(), removed)
}
