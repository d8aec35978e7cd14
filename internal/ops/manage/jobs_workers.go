package manage

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
)

// checkWorkers refuses to cancel or replace jobs whose workers would run them all the same.
func (j *Jobs) checkWorkers(ctx context.Context, refs ...track.Ref) error {
	for _, ref := range refs {
		if ref.State.Finished() {
			continue
		}
		if err := j.deps.Tracking.CheckWorkers(ctx, ref.Process); err != nil {
			return err
		}
	}
	return nil
}

// checkWorkersOf is checkWorkers for an id.
func (j *Jobs) checkWorkersOf(ctx context.Context, id string) error {
	job, _ := j.Queries.Get(ctx, id) // The change itself reports a job that cannot be read.
	if job.Process == "" {
		return nil
	}
	return j.checkWorkers(ctx, track.Ref{Process: job.Process, State: job.State})
}
