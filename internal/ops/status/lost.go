package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// lostShownFor is how long a job that was discarded as lost is a problem.
	lostShownFor = 15 * time.Minute
	// minMissing is how much older than every job of its queue a ready record must be to count as lost.
	minMissing = 5 * time.Minute
	// lostPage bounds the records that are read for each state of a process.
	lostPage = 10
)

// lostJobs has one problem for each process with a job that has left its queue without a recorded outcome.
func lostJobs(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	tracker, tracked := host.Lookup[*tracking.Tracker](f.service)
	// The problem of a store that is down says that its records are out of date.
	if !tracked || f.trackingStore().down != nil {
		return nil, nil
	}
	for _, q := range f.queues() {
		job, err := q.lostJob(ctx, tracker)
		unknown = cmp.Or(unknown, err)
		if job == nil {
			continue
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: q.Process, Processes: []string{q.Process},
			Message: fmt.Sprintf("job %q of process %s has left its queue without a recorded outcome, as after a purge or an outage of the tracking store", job.ID, q.Process),
			Remedy:  "look in the hosts' logs whether it has run; then publish it again, or end its record with " + idCommand("jobs", "cancel", job.ID),
			Page:    page("job", "id", job.ID, "process", q.Process), Command: showCommand("jobs", job.ID),
		})
	}
	return problems, unknown
}

// lostJob returns a lost job of the process, or nil.
func (q queue) lostJob(ctx context.Context, tracker *tracking.Tracker) (*tracking.Job, error) {
	for _, query := range []tracking.Query{
		{Process: q.Process, State: tracking.StateInactive, Ascending: true, Limit: lostPage},
		{Process: q.Process, State: tracking.StateDiscarded, Limit: lostPage},
	} {
		found, err := tracker.List(ctx, query)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(found.Jobs, q.hasLost)
		if i >= 0 && staysUnchanged(ctx, tracker, found.Jobs[i]) {
			return &found.Jobs[i], nil
		}
	}
	return nil, nil
}

// staysUnchanged rules out a job that has just left its queue for a worker, which has yet to record the start.
func staysUnchanged(ctx context.Context, tracker *tracking.Tracker, job tracking.Job) bool {
	const recordingTime = 500 * time.Millisecond
	if job.State.Finished() {
		return true
	}
	wait.Sleep(ctx, recordingTime)
	current, err := tracker.In(job.Process).Get(ctx, job.ID)
	return err == nil && current.State == job.State
}

// hasLost also judges ready records, because hosts discard none while their queue is never idle.
func (q queue) hasLost(job tracking.Job) bool {
	if job.State.Finished() {
		return job.Reason == tracking.ReasonLost && time.Since(job.FinishedAt) < lostShownFor
	}
	isEmpty := q.Ready != nil && *q.Ready == 0
	knowsAge := isEmpty || orZero(q.OldestSeconds) > 0
	if !knowsAge || q.mayHoldBackJobs() || job.BlocksKey() {
		return false
	}
	readyFor := min(time.Since(job.UpdatedAt), time.Since(job.RunAt))
	return readyFor > seconds(orZero(q.OldestSeconds))+minMissing
}

// mayHoldBackJobs reports whether an old job can wait where the age of the queue does not show it.
func (q queue) mayHoldBackJobs() bool {
	hasUnstarted := q.InFlight == nil || *q.InFlight > orZero(q.Running)
	startsThemSoon := q.config.Ordering == core.OrderingNone && orZero(q.Rate) > 0
	return orZero(q.Waiting).Jobs > 0 || (hasUnstarted && !startsThemSoon)
}
