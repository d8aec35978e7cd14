package unique

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/duplicate"
	"github.com/goconsumer/consumer/internal/host"
)

// freeWorkers is how many keys Free frees at once. The store batches the calls.
const freeWorkers = 32

// Free frees the unique keys of jobs that are deleted from a queue without reaching a worker.
func Free(ctx context.Context, s *host.Service, process string, jobs []*core.Job) error {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(job *core.Job) bool { return duplicate.UniqueKey(job) == "" })
	if len(jobs) == 0 || s.Config().State == nil {
		return nil
	}
	store, err := s.State()
	for part := range slices.Chunk(jobs, freeWorkers) {
		if err != nil {
			break
		}
		var calls sync.WaitGroup
		errs := make([]error, len(part))
		for i, job := range part {
			calls.Go(func() {
				if claim, owned := claimOf(job); owned {
					errs[i] = store.Finish(ctx, claim)
				} else {
					errs[i] = store.Forget(ctx, storeKey(process, duplicate.UniqueKey(job)), job.ID)
				}
			})
		}
		calls.Wait()
		err = cmp.Or(errs...)
	}
	return err
}

// Rescheduled makes the key of a job that is unique until finished outlast its new delay.
func Rescheduled(ctx context.Context, s *host.Service, process string, job *core.Job, delay time.Duration) error {
	claim, owned := claimOf(job)
	if !owned || s.Config().State == nil {
		return nil
	}
	p, err := s.Process(process)
	if err != nil {
		return err
	}
	store, err := s.State()
	if err != nil {
		return err
	}
	claim.TTL = expiryOf(job, p.UniqueWindow, delay)
	return store.Finish(ctx, claim)
}
