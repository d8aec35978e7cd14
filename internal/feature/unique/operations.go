package unique

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/duplicate"
)

// freeWorkers is how many keys removed frees at once. The store batches the calls.
const freeWorkers = 32

// removed frees the unique keys of jobs that are deleted from a queue without reaching a worker.
func (w *watcher) removed(ctx context.Context, process string, jobs []*core.Job) error {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(job *core.Job) bool { return duplicate.UniqueKey(job) == "" })
	if len(jobs) == 0 || w.service.Config().State == nil {
		return nil
	}
	shared, err := w.service.State()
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
				done := state.Claim{Key: storeKey(process, duplicate.UniqueKey(job)), JobID: job.ID}
				calls.Go(func() { errs[i] = shared.Forget(ctx, done) })
			}
		}
		calls.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	if err := shared.Finish(ctx, owned...); err != nil {
		return err
	}
	_ = w.apply(ctx, removals(process, owned, true)...) // a failure leaves the keys listed until the queue is idle
	return nil
}

// moved watches the keys of jobs in their new queue.
func (w *watcher) moved(ctx context.Context, from, to string, jobs []core.Outgoing) error {
	var changes []change
	for _, out := range jobs {
		if claim, _, ok := claimOf(out.Job); ok && w.service.Config().State != nil {
			changes = append(changes, change{kind: changeRemove, process: from, claim: claim}, change{kind: changeSet, process: to, claim: claim, delay: out.Delay})
		}
	}
	return w.apply(ctx, changes...)
}

// Rescheduled makes the key of a job that is unique until finished outlast its new delay.
func Rescheduled(ctx context.Context, s *host.Service, process string, job *core.Job, delay time.Duration) error {
	claim, origin, owned := claimOf(job)
	w, attached := host.Lookup[*watcher](s)
	if !owned || !attached || s.Config().State == nil {
		return nil
	}
	p, err := s.Process(process)
	if err != nil {
		return err
	}
	shared, err := s.State()
	if err != nil {
		return err
	}
	claim.TTL = expiryOf(job, p.UniqueWindow, delay)
	if err := shared.Finish(ctx, claim); err != nil {
		return err
	}
	_ = w.apply(ctx, dueChanges(process, origin, claim, delay)...) // an account may lack the permissions
	return nil
}
