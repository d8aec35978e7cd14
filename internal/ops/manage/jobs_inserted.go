package manage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
)

// A job that a plain INSERT has committed has no record until its review. These operations fall back to the
// row in its queue.

// Get is Queries.Get. A finished job may have been inserted again.
func (j *Jobs) Get(ctx context.Context, id string) (tracking.Job, error) {
	job, err := j.Queries.Get(ctx, id)
	mayBeInserted := errors.Is(err, tracking.ErrNotFound) || job.State.Finished()
	if mayBeInserted && j.service.Inserts.ReviewJobs(ctx, j.Tracker, cmp.Or(job.Process, j.process), id) {
		job, err = j.Queries.Get(ctx, id)
	}
	return withStoredCheckpoint(ctx, j.service.Checkpoints, job), err
}

// Resolve is Queries.Resolve. It first reviews any inserted job with the id, which writes the record of that job.
func (j *Jobs) Resolve(ctx context.Context, id string) (track.Resolved, error) {
	j.service.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id)
	return j.Queries.Resolve(ctx, id)
}

// Cancel is Actions.Cancel.
func (j *Jobs) Cancel(ctx context.Context, id string) error {
	j.service.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id)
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
	if errors.Is(err, tracking.ErrNotFound) && j.service.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id) {
		return j.Queries.Logs(ctx, id)
	}
	return lines, err
}

// waitForRecord is Queries.Wait.
func (j *Jobs) waitForRecord(ctx context.Context, id string) (tracking.Job, error) {
	j.service.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id)
	return j.Queries.Wait(ctx, id)
}

// listingReviewTime keeps a listing quick beside a large backlog of inserted jobs.
const listingReviewTime = 3 * time.Second

// RecordInserted lets a listing find inserted jobs while no host runs. "" means all processes.
func (j *Jobs) RecordInserted(ctx context.Context, process string) {
	ctx, cancel := context.WithTimeout(ctx, listingReviewTime)
	defer cancel()
	j.service.Inserts.ReviewAll(ctx, j.Tracker, process)
}
