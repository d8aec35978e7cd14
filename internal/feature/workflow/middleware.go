package workflow

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/host"
)

// intercept calls store with the steps as the program's publish middleware leaves them. The middleware
// runs now and not when a step is released, because the definition holds the payloads until then.
func (sub *Submitter) intercept(ctx context.Context, steps []Step, store func(context.Context, []Step) error) error {
	if !sub.Publishers.Intercepts() {
		return store(ctx, steps)
	}
	copies := slices.Clone(steps)
	var jobs []host.NewJob
	for i, step := range steps {
		if step.Signal != nil {
			continue
		}
		job := *step.Job
		job.ID = "" // The store chooses it.
		copies[i].Job = &job
		jobs = append(jobs, host.NewJob{Job: &job, Queue: step.Process})
	}
	return sub.Publishers.Create(ctx, jobs, func(ctx context.Context) error { return store(ctx, copies) })
}
