package unique

import (
	"cmp"
	"context"
	"slices"
	"sync"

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
			calls.Go(func() { errs[i] = store.Forget(ctx, storeKey(process, duplicate.UniqueKey(job)), job.ID) })
		}
		calls.Wait()
		err = cmp.Or(errs...)
	}
	return err
}
