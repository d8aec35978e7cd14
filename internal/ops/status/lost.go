package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/reconcile"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// lostJobs has one problem for each process with a job that the hosts' reconciler has not found.
func lostJobs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	tracker := f.deps.Tracker
	// The problem of a store that is down says that its records are out of date.
	if tracker == nil || f.trackingStore().down != nil {
		return nil, nil
	}
	jobs, err := missingJobs(ctx, f, tracker)
	for _, q := range f.queues() {
		i := slices.IndexFunc(jobs, func(job tracking.Job) bool { return job.Process == q.Process })
		if i >= 0 {
			problems = append(problems, describeLost(jobs[i]))
		}
	}
	return problems, err
}

// missingJobs leaves out the jobs whose records have changed since the verdict.
func missingJobs(ctx context.Context, f *facts, tracker *track.Tracker) (jobs []tracking.Job, _ error) {
	if f.needState() != nil {
		return recentlyLost(ctx, tracker)
	}
	reports, err := f.deps.Tracking.ReadMissing(ctx)
	if err != nil {
		return recentlyLost(ctx, tracker)
	}
	for _, report := range reports {
		for _, id := range report.Value.IDs {
			job, err := tracker.In(report.Value.Process).Queries.Get(ctx, id)
			if err != nil && !errors.Is(err, tracking.ErrNotFound) {
				return jobs, err
			}
			isUnchanged := job.State == tracking.StateInactive && time.Since(job.UpdatedAt) > report.Age+2*reconcile.Interval
			if isUnchanged || isRecentlyLost(job) {
				jobs = append(jobs, job)
				break
			}
		}
	}
	return jobs, nil
}

// recentlyLost reads the verdicts from the newest discarded records, where no state store has them.
func recentlyLost(ctx context.Context, tracker *track.Tracker) ([]tracking.Job, error) {
	newest, err := tracker.Queries.List(ctx, tracking.Query{State: tracking.StateDiscarded})
	return slices.DeleteFunc(newest.Jobs, func(job tracking.Job) bool { return !isRecentlyLost(job) }), err
}

func isRecentlyLost(job tracking.Job) bool {
	return job.Reason == jobrecord.ReasonLost && time.Since(job.FinishedAt) < trackingfeature.LostShownFor
}

func describeLost(job tracking.Job) Problem {
	problem := Problem{
		Severity: Warning, Subject: job.Process, Processes: []string{job.Process},
		Message: fmt.Sprintf("job %q of process %s has left its queue without a recorded outcome, as after a purge or an outage of the tracking store", job.ID, job.Process),
		Remedy:  "look in the hosts' logs whether it has run; then publish it again, or end its record with " + idCommand("jobs", "cancel", job.ID),
		Page:    page("job", "id", job.ID, "process", job.Process), Command: showCommand("jobs", job.ID),
		brief:       "a job of process " + job.Process + " seems to have left its queue without a recorded outcome",
		briefRemedy: "look in the hosts' logs whether it has run; then publish it again, or cancel it",
	}
	if workflow.IsStepID(job.ID) {
		problem.Remedy = "find out what takes jobs from the queue; a running workflow publishes its step again by itself"
	}
	if !job.State.Finished() {
		problem.Message = fmt.Sprintf("job %q of process %s is overdue and does not seem to be in its queue", job.ID, job.Process)
		problem.Remedy = "if the process has had another queue, move its jobs from there; otherwise " + problem.Remedy
	}
	return problem
}
