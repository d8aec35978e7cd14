package host

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/base/fault"
)

// Path takes the batches of one change through all features: check, prepare, the caller's act at the broker, and
// commit. It is not safe for concurrent use.
type Path struct {
	change            Change
	answers           []Answer
	checked, prepared []*ChangedJob
}

// Change is the only way in which features learn of a change. run passes each batch to Path.Apply. Where a driver acts
// after a callback has returned, run calls the steps one by one instead.
func (f *Features) Change(ctx context.Context, change Change, run func(*Path) error) error {
	change.Target = cmp.Or(change.Target, change.Process)
	p := &Path{change: change}
	for _, a := range f.list {
		if a.Changes != nil {
			p.answers = append(p.answers, a.Changes(change.Kind))
		}
	}
	err := run(p)
	if err == nil {
		err = p.Commit(ctx)
	}
	for _, answer := range p.answers {
		if answer.Finish != nil {
			answer.Finish(context.WithoutCancel(ctx), &change)
		}
	}
	return err
}

// Apply takes a batch through all steps. act gets the jobs that no feature has refused, and sets Err of those that the
// broker has not confirmed. So a job has changed if its Err is nil, even if Apply returns the error of the commit.
func (p *Path) Apply(ctx context.Context, jobs []*ChangedJob, act func([]*ChangedJob) error) error {
	err := p.Begin(ctx, jobs)
	if err == nil {
		err = act(withoutFailed(jobs))
	}
	if err != nil {
		fail(jobs, err)
		return err
	}
	return p.Commit(ctx)
}

// Begin is Check and Prepare.
func (p *Path) Begin(ctx context.Context, jobs []*ChangedJob) error {
	err := p.Check(ctx, jobs)
	if err != nil {
		return err
	}
	return p.Prepare(ctx)
}

// Check starts a batch.
func (p *Path) Check(ctx context.Context, jobs []*ChangedJob) error {
	p.checked = nil
	for _, answer := range p.answers {
		err := p.call(ctx, answer.Check, jobs)
		if err != nil {
			return err
		}
	}
	p.checked = jobs
	return fault.At(fault.ChangeChecked)
}

// Prepare continues with the batch of the last Check. The outermost feature goes last, so that a record shows the
// change only when nothing else is held for its job.
func (p *Path) Prepare(ctx context.Context) error {
	jobs := p.checked
	p.checked = nil
	for _, answer := range slices.Backward(p.answers) {
		err := p.call(ctx, answer.Prepare, jobs)
		if err != nil {
			return err
		}
	}
	p.prepared = append(p.prepared, withoutFailed(jobs)...)
	return fault.At(fault.ChangePrepared)
}

// Commit ends the batches that are prepared. The broker has changed, so an error keeps no other feature from following.
func (p *Path) Commit(ctx context.Context) error {
	jobs := withoutFailed(p.prepared)
	p.prepared = nil
	if len(jobs) == 0 {
		return nil
	}
	err := fault.At(fault.ChangeActed)
	for _, answer := range p.answers {
		err = errors.Join(err, p.call(ctx, answer.Commit, jobs))
	}
	return errors.Join(err, fault.At(fault.ChangeCommitted))
}

func (p *Path) call(ctx context.Context, step Step, jobs []*ChangedJob) error {
	if step == nil {
		return nil
	}
	p.change.Jobs = withoutFailed(jobs)
	if len(p.change.Jobs) == 0 {
		return nil
	}
	return step(ctx, &p.change)
}

func withoutFailed(jobs []*ChangedJob) []*ChangedJob {
	return slices.DeleteFunc(slices.Clone(jobs), func(job *ChangedJob) bool { return job.Err != nil })
}

func fail(jobs []*ChangedJob, err error) {
	for _, job := range jobs {
		job.Err = cmp.Or(job.Err, err)
	}
}
