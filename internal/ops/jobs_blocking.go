package ops

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// errResumed ends the republish of a job that runs now from its position instead. It is not a failure.
var errResumed = errors.New("the job is first in its key, which has been resumed")

// resumeInPlace returns errResumed for a job that the later jobs of its key wait for, because a replacement
// would follow those. It returns nil for any other job, which is to be replaced.
func (j *Jobs) resumeInPlace(ctx context.Context, current tracking.Job, next *core.Job, delay time.Duration) error {
	process, err := j.service.Process(current.Process)
	if err != nil || process.RetryOrder != core.RetryStrict {
		return nil // The publish reports an unknown process.
	}
	if current.State.Finished() || current.StartedAt.IsZero() || next.OrderingKeyBy(process.OrderBy) == "" {
		return nil
	}
	driver, err := j.service.CurrentDriver(process.Transport)
	resumer, isKeyed := driver.(transport.KeyResumer)
	if err != nil || !isKeyed {
		return err
	}
	if delay > 0 {
		return host.Errorf(tracking.ErrWrongState, "job %q cannot be rescheduled, because the later jobs of its key wait for it: retry it now, or cancel it", current.ID)
	}
	if j.dropsCheckpoint && !next.Checkpoint().IsZero() {
		return host.Errorf(tracking.ErrWrongState, "job %q cannot drop its checkpoint while the later jobs of its key wait for it: cancel it first, and it then runs after them", current.ID)
	}
	binding := j.service.Binding(process)
	isFirst, err := resumer.ResumeKey(ctx, binding, binding.KeyOfJob(next), current.ID)
	if isFirst {
		return errResumed
	}
	return err
}

// unlessResumed takes the result of a republish.
func unlessResumed(err error) error {
	if errors.Is(err, errResumed) {
		return nil
	}
	return err
}
