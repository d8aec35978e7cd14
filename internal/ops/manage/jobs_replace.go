package manage

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// publish sends one replacement.
func (j *Jobs) publish(ctx context.Context, current tracking.Job, next *core.Job, delay time.Duration) error {
	err := j.resumeInPlace(ctx, current, next, delay)
	if err == nil {
		err = j.checkKeepsPlace(current, next, delay)
	}
	if err == nil {
		err = j.restoreCheckpoint(ctx, current, next)
	}
	if err != nil {
		return err
	}
	err = workflow.CheckReplacement(ctx, j.service, next)
	if err != nil {
		return err
	}
	return j.publishTo(ctx, current.Process, []core.Outgoing{{Job: next, Delay: delay}})[0]
}

// publishAll sends replacements without a delay, and returns one error for each.
func (j *Jobs) publishAll(ctx context.Context, batch []tracking.Replacement) []error {
	jobs, positions := map[string][]core.Outgoing{}, map[string][]int{}
	errs := make([]error, len(batch))
	for i, r := range batch {
		errs[i] = j.resumeInPlace(ctx, r.Current, r.Next, 0)
		if errs[i] == nil {
			errs[i] = j.restoreCheckpoint(ctx, r.Current, r.Next)
		}
		if errs[i] != nil {
			continue
		}
		errs[i] = workflow.CheckReplacement(ctx, j.service, r.Next)
		if errs[i] != nil {
			continue
		}
		to := r.Current.Process
		jobs[to], positions[to] = append(jobs[to], core.Outgoing{Job: r.Next}), append(positions[to], i)
	}
	for to := range jobs {
		for i, err := range j.publishTo(ctx, to, jobs[to]) {
			errs[positions[to][i]] = err
		}
	}
	return errs
}

// publishTo returns one error for each job. A job that is too large does not hold back the others.
func (j *Jobs) publishTo(ctx context.Context, to string, jobs []core.Outgoing) []error {
	publisher, err := j.replacer(ctx, to)
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	for _, out := range jobs {
		if j.dropsCheckpoint {
			*out.Job = *out.Job.WithCheckpoint(core.Checkpoint{})
		}
		workflow.Replace(out.Job)
	}
	errs := publisher.PublishBatch(ctx, jobs)
	if errs == nil {
		errs = make([]error, len(jobs))
	}
	var published []core.Outgoing
	for i, out := range jobs {
		if errors.Is(errs[i], core.ErrNotSent) {
			errs[i] = publisher.PublishAfter(ctx, out.Job, out.Delay)
		}
		if errs[i] == nil {
			published = append(published, out)
		}
	}
	// Without this record, the old job of a step must not be cancelled. The first of the two then runs.
	if err := workflow.Replaced(ctx, j.service, published); err != nil {
		for i, out := range jobs {
			if errs[i] == nil && workflow.IsStepID(out.Job.ID) {
				errs[i] = err
			}
		}
	}
	return errs
}

// replacer returns a publisher that skips the other features, to which a replacement is not a new job.
func (j *Jobs) replacer(ctx context.Context, to string) (*core.Publisher, error) {
	process, err := j.service.Process(to)
	if err != nil {
		return nil, err
	}
	port, err := j.service.Port(ctx, process.Name)
	if err != nil {
		return nil, err
	}
	port = host.DirectPort(port)
	return core.NewPublisher(host.LimitSize(port, process), core.WithFormat(process.Format), core.WithExtensions(j.Extension(process.Name))), nil
}
