package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/tracking"
)

// Wait is Queries.Wait that does not take the outcome of an earlier job for that of one which is
// still in the outbox. If ctx ends meanwhile, the job that it returns with the error is inactive.
func (j *Jobs) Wait(ctx context.Context, id string) (tracking.Job, error) {
	pauses := backoff.Policy{First: 10 * time.Millisecond, Limit: 500 * time.Millisecond}
	for polls := 1; ; polls++ {
		job, err := j.waitForRecord(ctx, id)
		if !job.State.Finished() {
			return job, err
		}
		later, checked := j.deps.Outbox.HasLater(ctx, job)
		switch {
		case !later && checked: // the relay may just have published a row
			return j.In(job.Process).Queries.Wait(ctx, job.ID)
		case !later:
			return job, err
		case !wait.Sleep(ctx, pauses.Step(polls)):
			pending := tracking.Job{ID: id, Process: job.Process, Type: job.Type, State: tracking.StateInactive}
			return pending, fmt.Errorf("wait for job %q, which is still in the outbox: %w", id, context.Cause(ctx))
		}
	}
}
