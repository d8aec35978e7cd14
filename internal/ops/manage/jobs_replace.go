package manage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// replace gives one job a new publish. adjust may refuse that or change the envelope, and returns its delay.
func (j *Jobs) replace(ctx context.Context, kind host.ChangeKind, id string, adjust func(tracking.Job, *core.Job) (time.Duration, error)) error {
	j.service.Inserts.ReviewJobs(ctx, j.Tracker, j.process, id)
	replaced := newLibraryJobs(j.service, j.Tracker)
	var commitErr error
	err := j.Republish(ctx, id, func(ctx context.Context, current tracking.Job, next *core.Job) error {
		delay, err := adjust(current, next)
		if err != nil {
			return err
		}
		if !current.State.Finished() {
			if err := j.checkWorkers(ctx, track.Ref{Process: current.Process, State: current.State}); err != nil {
				return err
			}
			replaced.add(track.Ref{ID: id, Process: current.Process})
		}
		var errs []error
		errs, commitErr = j.publishAll(ctx, kind, []track.Replacement{{Current: current, Next: next}}, delay)
		return errs[0]
	})
	if err == nil {
		replaced.eraseStale(ctx)
	}
	return cmp.Or(unlessResumed(err), commitErr)
}

// publishAll sends replacements. It returns one error for each, and that of a step. After an error of the commit alone,
// the jobs are replaced.
func (j *Jobs) publishAll(ctx context.Context, kind host.ChangeKind, batch []track.Replacement, delay time.Duration) (errs []error, stepErr error) {
	jobs := make([]*host.ChangedJob, len(batch))
	byProcess := map[string][]*host.ChangedJob{}
	for i, r := range batch {
		jobs[i] = j.replacementOf(ctx, r, delay)
		if jobs[i].Err == nil {
			to := r.Current.Process
			byProcess[to] = append(byProcess[to], jobs[i])
		}
	}
	for to, own := range byProcess {
		change := host.Change{Kind: kind, Place: host.InRecords, Process: to, DropsCheckpoint: j.dropsCheckpoint}
		err := j.service.Features.Change(ctx, change, func(path *host.Path) error {
			return path.Apply(ctx, own, func(accepted []*host.ChangedJob) error { return j.publishTo(ctx, to, accepted) })
		})
		stepErr = cmp.Or(stepErr, err)
	}
	for _, job := range jobs {
		errs = append(errs, job.Err)
	}
	return errs, stepErr
}

func (j *Jobs) replacementOf(ctx context.Context, r track.Replacement, delay time.Duration) *host.ChangedJob {
	job := &host.ChangedJob{New: r.Next, Delay: delay, HasLostRun: mayLackCheckpoint(r.Current)}
	job.Err = j.resumeInPlace(ctx, r.Current, r.Next, delay)
	if job.Err == nil {
		job.Err = j.checkKeepsPlace(r.Current, r.Next, delay)
	}
	if job.Err == nil {
		job.Old, job.Err = j.replacedEnvelope(ctx, r.Current, r.Next)
	}
	if j.dropsCheckpoint {
		job.New = job.New.WithCheckpoint(core.Checkpoint{})
	}
	return job
}

// publishTo does not let a job that is too large hold back the others.
func (j *Jobs) publishTo(ctx context.Context, to string, jobs []*host.ChangedJob) error {
	if len(jobs) == 0 {
		return nil
	}
	publisher, err := j.replacer(ctx, to)
	if err != nil {
		return err
	}
	outgoing := make([]core.Outgoing, len(jobs))
	for i, job := range jobs {
		outgoing[i] = core.Outgoing{Job: job.New, Delay: job.Delay}
	}
	for i, err := range publisher.PublishBatch(ctx, outgoing) {
		if errors.Is(err, core.ErrNotSent) {
			err = publisher.PublishAfter(ctx, jobs[i].New, jobs[i].Delay)
		}
		jobs[i].Err = err
	}
	return nil
}

// replacer returns a publisher that skips the other features, to which a replacement is not a new job.
func (j *Jobs) replacer(ctx context.Context, to string) (*core.Publisher, error) {
	process, err := j.service.Process(to)
	if err != nil {
		return nil, err
	}
	port, err := j.service.Publishers.Port(ctx, process.Name)
	if err != nil {
		return nil, err
	}
	port = host.DirectPort(port)
	return core.NewPublisher(host.LimitSize(port, process), core.WithFormat(process.Format), core.WithExtensions(j.Extension(process.Name))), nil
}
