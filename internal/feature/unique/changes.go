package unique

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// freeWorkers is how many keys are freed at once. The store batches the calls.
const freeWorkers = 32

func (f *Feature) answerChange(kind host.ChangeKind) host.Answer {
	switch kind {
	case host.Cancel:
		return host.Answer{Prepare: func(ctx context.Context, c *host.Change) error { return f.freeKeys(ctx, c.Process, c.Olds()) }}
	case host.Empty, host.Erase:
		return host.Answer{Prepare: f.freeDeleted}
	case host.Reschedule:
		return host.Answer{Commit: f.extendKeys}
	case host.Move:
		return host.Answer{Commit: f.followMove}
	case host.Retry, host.Edit:
		return host.Answer{} // A waiting job keeps a key that outlasts its old time, and a finished one takes none.
	case host.Replay:
		return host.Answer{} // An operator wants the job to run, even if another job has its key.
	}
	return host.Answer{}
}

// freeDeleted frees the keys of jobs that leave their queue without reaching a worker.
func (f *Feature) freeDeleted(ctx context.Context, c *host.Change) error {
	if c.Place != host.InQueue {
		return nil
	}
	var owners []*core.Job
	for _, job := range c.Jobs {
		// The key of a stale message may belong to its replacement, or to a later job with its id. An erasure takes the
		// replacement too, and an owner tells the later job apart.
		isSafe := c.Kind == host.Erase && hasOwner(job.Old)
		if !job.IsStale || isSafe {
			owners = append(owners, job.Old)
		}
	}
	err := f.freeKeys(ctx, c.Process, owners)
	if err != nil {
		return fmt.Errorf("free the keys of the jobs: %w", err)
	}
	return nil
}

func (f *Feature) freeKeys(ctx context.Context, process string, jobs []*core.Job) error {
	jobs = slices.DeleteFunc(jobs, func(job *core.Job) bool { return duplicate.UniqueKey(job) == "" })
	if len(jobs) == 0 || f.Config().State == nil {
		return nil
	}
	shared, err := f.Stores.State()
	if err != nil {
		return err
	}
	var owned []state.Claim
	for part := range slices.Chunk(jobs, freeWorkers) {
		var calls sync.WaitGroup
		errs := make([]error, len(part))
		for i, job := range part {
			if claim, _, ok := claimOf(job); ok {
				owned = append(owned, claim)
			} else {
				done := state.Claim{Key: storeKey(process, job), JobID: job.ID}
				former := state.Claim{Key: formerKey(process, job), JobID: job.ID}
				calls.Go(func() { errs[i] = shared.Leases.Forget(ctx, done, former) })
			}
		}
		calls.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	if len(owned) == 0 {
		return nil
	}
	if err := shared.Finish(ctx, owned...); err != nil {
		return err
	}
	_ = f.apply(ctx, removals(process, owned, true)...) // a failure leaves the keys listed until the queue is idle
	return nil
}

// followMove watches the keys of jobs in their new process.
func (f *Feature) followMove(ctx context.Context, c *host.Change) error {
	if c.Place != host.InQueue || c.Target == c.Process || f.Config().State == nil {
		return nil
	}
	var changes []change
	for _, job := range c.Jobs {
		claim, _, owned := claimOf(job.New)
		if owned {
			changes = append(changes, change{kind: changeRemove, process: c.Process, claim: claim}, change{kind: changeSet, process: c.Target, claim: claim, delay: job.Delay})
		}
	}
	return f.apply(ctx, changes...)
}

func (f *Feature) extendKeys(ctx context.Context, c *host.Change) error {
	for _, job := range c.Jobs {
		err := f.extendKey(ctx, c.Process, job.New, job.Delay)
		if err != nil {
			return fmt.Errorf("job %q is rescheduled, but repeat this to extend its unique key: %w", job.New.ID, err)
		}
	}
	return nil
}

// extendKey makes the key of a job that is unique until finished outlast its new delay.
func (f *Feature) extendKey(ctx context.Context, process string, job *core.Job, delay time.Duration) error {
	claim, origin, owned := claimOf(job)
	if !owned || f.Config().State == nil {
		return nil
	}
	p, err := f.Process(process)
	if err != nil {
		return err
	}
	shared, err := f.Stores.State()
	if err != nil {
		return err
	}
	claim.TTL = expiryOf(job, p.UniqueWindow, delay)
	if err := shared.Finish(ctx, claim); err != nil {
		return err
	}
	_ = f.apply(ctx, dueChanges(process, origin, claim, delay)...) // A change that the store misses is repeated.
	return nil
}
