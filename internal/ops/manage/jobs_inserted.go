package manage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
)

// A job that a transaction has committed may have no record until its review, and none at all if that finds it to be a
// duplicate. These operations fall back to the row in its queue, and then to the first job.

// identify reviews any inserted job with the id, which writes its record. It returns the id of the job that is meant.
func (j *Jobs) identify(ctx context.Context, id string) string {
	j.deps.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id)
	if _, err := j.Queries.Get(ctx, id); !errors.Is(err, tracking.ErrNotFound) {
		return id
	}
	return cmp.Or(j.deps.Inserts.FirstOf(ctx, id), id)
}

// Get is Queries.Get. A finished job may have been inserted again.
func (j *Jobs) Get(ctx context.Context, id string) (tracking.Job, error) {
	j.deps.Inserts.ApplyCancellations(ctx, id)
	job, err := j.Queries.Get(ctx, id)
	switch {
	case errors.Is(err, tracking.ErrNotFound):
		job, err = j.Queries.Get(ctx, j.identify(ctx, id))
	case job.State.Finished() && j.deps.Inserts.ReviewJobs(ctx, j.Tracker, job.Process, id):
		job, err = j.Queries.Get(ctx, id)
	}
	return withStoredCheckpoint(ctx, j.deps.Checkpoints, job), err
}

// Resolve is Queries.Resolve.
func (j *Jobs) Resolve(ctx context.Context, id string) (track.Resolved, error) {
	return j.Queries.Resolve(ctx, j.identify(ctx, id))
}

// Cancel is Actions.Cancel.
func (j *Jobs) Cancel(ctx context.Context, id string) error {
	id = j.identify(ctx, id)
	if err := j.recordUnseen(ctx, j.process, id); err != nil {
		return err
	}
	if err := j.checkWorkersOf(ctx, id); err != nil {
		return err
	}
	err := j.Actions.Cancel(ctx, id)
	if err != nil {
		return err
	}
	return j.showCancellation(ctx, id)
}

// Logs is Queries.Logs.
func (j *Jobs) Logs(ctx context.Context, id string) ([]tracking.LogLine, error) {
	lines, err := j.Queries.Logs(ctx, id)
	if errors.Is(err, tracking.ErrNotFound) {
		return j.Queries.Logs(ctx, j.identify(ctx, id))
	}
	return lines, err
}

// waitForRecord is Queries.Wait.
func (j *Jobs) waitForRecord(ctx context.Context, id string) (tracking.Job, error) {
	meant := j.identify(ctx, id)
	job, err := j.Queries.Wait(ctx, meant)
	if !errors.Is(err, tracking.ErrNotFound) {
		return job, err
	}
	if first := j.identify(ctx, meant); first != meant { // Its transaction has committed during the wait.
		return j.Queries.Wait(ctx, first)
	}
	return job, err
}

// listingReviewTime keeps a listing quick beside a large backlog of inserted jobs.
const listingReviewTime = 3 * time.Second

// RecordInserted lets a listing find inserted jobs while no host runs. "" means all processes.
func (j *Jobs) RecordInserted(ctx context.Context, process string) {
	ctx, cancel := context.WithTimeout(ctx, listingReviewTime)
	defer cancel()
	j.deps.Inserts.ReviewAll(ctx, j.Tracker, process)
}
