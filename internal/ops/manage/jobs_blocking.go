package manage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// errResumed ends the republish of a job that runs now from its position instead. It is not a failure.
var errResumed = errors.New("the job is first in its key, which has been resumed")

// checkResume returns why a job that blocks its key cannot run from its place as the caller asks.
func (j *Jobs) checkResume(id string, delay time.Duration) error {
	if delay > 0 {
		return host.Errorf(tracking.ErrWrongState, "job %q cannot be rescheduled, because the later jobs of its key wait for it: retry it now, or cancel it", id)
	}
	if j.dropsCheckpoint {
		return host.Errorf(tracking.ErrWrongState, "job %q cannot drop its checkpoint while the later jobs of its key wait for it: cancel it first, and it then runs after them", id)
	}
	return nil
}

// resume runs a job that blocks its key. Unlike a republish, it does not need the payload in the record.
func (j *Jobs) resume(ctx context.Context, id string, delay time.Duration) error {
	err := j.checkResume(id, delay)
	if err != nil {
		return err
	}
	return j.Actions.Resume(ctx, id)
}

// resumeAll is resume for a batch.
func (b *bulk) resumeAll(ctx context.Context, refs []track.Ref) error {
	if b.dropsCheckpoint || len(refs) == 0 {
		for _, ref := range refs {
			b.skip(b.checkResume(ref.ID, 0))
		}
		return nil
	}
	ctx, cancel := finishing(ctx)
	defer cancel()
	errs, err := b.Actions.ResumeAll(ctx, refs)
	return b.tally(refs, errs, err)
}

// resumeInPlace returns errResumed for a job that the later jobs of its key wait for, because a replacement
// would follow those. It returns nil for any other job, which is to be replaced.
func (j *Jobs) resumeInPlace(ctx context.Context, current tracking.Job, next *core.Job, delay time.Duration) error {
	if current.BlocksKey() {
		return cmp.Or(j.In(current.Process).resume(ctx, current.ID, delay), errResumed)
	}
	// A record that release 0.5.0 has stored does not say that the job blocks its key, but a keyed queue knows.
	process, err := j.deps.Process(current.Process)
	if err != nil || process.RetryOrder != core.RetryStrict {
		return nil // The publish reports an unknown process.
	}
	if current.State.Finished() || current.StartedAt.IsZero() || next.OrderingKeyBy(process.OrderBy) == "" {
		return nil
	}
	driver, err := j.deps.Connections.CurrentDriver(process.Transport)
	resumer, isKeyed := driver.(brokerops.KeyResumer)
	if err != nil || !isKeyed {
		return err
	}
	err = j.checkResume(current.ID, delay)
	if err != nil {
		return err
	}
	binding := j.deps.Binding(process)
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
