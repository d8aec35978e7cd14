package manage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// adjustment may refuse a replacement or change its envelope, and returns its delay.
type adjustment func(current tracking.Job, next *core.Job) (time.Duration, error)

// replace gives one job a new publish: it locks the record, publishes, and then unlocks it.
func (j *Jobs) replace(ctx context.Context, kind host.ChangeKind, id string, adjust adjustment) error {
	id = j.identify(ctx, id)
	locked, err := j.Actions.Lock(ctx, id)
	if err != nil {
		return err
	}
	limited, cancel := context.WithDeadline(ctx, locked.Deadline)
	defer cancel()
	job := locked.Replacements[0]
	publishErr, commitErr := j.publishOne(limited, kind, job, adjust)
	err = locked.FinishOne(ctx, publishErr)
	if err == nil && !job.Current.State.Finished() {
		newLibraryJobs(j.deps, j.Tracker, track.Ref{ID: id, Process: job.Current.Process}).eraseStale(ctx)
	}
	return cmp.Or(unlessResumed(err), commitErr)
}

// publishOne is publishAll for a replacement that has yet to be adjusted and checked.
func (j *Jobs) publishOne(ctx context.Context, kind host.ChangeKind, job track.Replacement, adjust adjustment) (err, stepErr error) {
	delay, err := adjust(job.Current, job.Next)
	if err == nil && !job.Current.State.Finished() {
		err = j.checkWorkers(ctx, track.Ref{Process: job.Current.Process, State: job.Current.State})
	}
	if err != nil {
		return err, nil
	}
	errs, stepErr := j.publishAll(ctx, kind, []track.Replacement{job}, delay)
	return errs[0], stepErr
}

// replaceAll is replace for a retry of selected jobs. It returns one error per job, and that of the broker or store.
func (j *Jobs) replaceAll(ctx context.Context, refs []track.Ref) ([]error, error) {
	locked, err := j.Actions.LockAll(ctx, refs)
	if err != nil {
		return slices.Repeat([]error{err}, len(refs)), err
	}
	limited, cancel := context.WithDeadline(ctx, locked.Deadline)
	defer cancel()
	publishErrs, brokerErr := j.publishAll(limited, host.Retry, locked.Replacements, 0)
	if !isBrokerError(brokerErr) {
		brokerErr = nil
	}
	if i := slices.IndexFunc(publishErrs, isBrokerError); i >= 0 {
		brokerErr = publishErrs[i]
	}
	errs, err := locked.Finish(ctx, publishErrs)
	return errs, cmp.Or(brokerErr, err)
}

// publishAll sends replacements. It returns one error for each, and that of a step. After an error of the commit alone,
// the jobs are replaced.
func (j *Jobs) publishAll(ctx context.Context, kind host.ChangeKind, batch []track.Replacement, delay time.Duration) (errs []error, stepErr error) {
	jobs := make([]*host.ChangedJob, len(batch))
	byProcess := map[string][]*host.ChangedJob{}
	for i, r := range batch {
		jobs[i] = j.resumeOrPrepareReplacement(ctx, r, delay)
		if jobs[i].Err == nil {
			to := r.Current.Process
			byProcess[to] = append(byProcess[to], jobs[i])
		}
	}
	for to, own := range byProcess {
		change := host.Change{Kind: kind, Place: host.InRecords, Process: to, DropsCheckpoint: j.dropsCheckpoint}
		err := j.deps.Features.Change(ctx, change, func(path *host.Path) error {
			return path.Apply(ctx, own, func(accepted []*host.ChangedJob) error { return j.publishTo(ctx, to, accepted) })
		})
		stepErr = cmp.Or(stepErr, err)
	}
	for _, job := range jobs {
		errs = append(errs, job.Err)
	}
	return errs, stepErr
}

// resumeOrPrepareReplacement returns the change to publish, unless its Err is set. A job that blocks its key is not
// replaced: this call resumes it at the broker. Err is then errResumed, which means success with nothing to publish.
func (j *Jobs) resumeOrPrepareReplacement(ctx context.Context, r track.Replacement, delay time.Duration) *host.ChangedJob {
	job := &host.ChangedJob{New: r.Next, Delay: delay, HasLostRun: mayLackCheckpoint(r.Current)}
	job.Err = j.resumeInPlace(ctx, r.Current, r.Next, delay)
	if job.Err == nil {
		job.Err = checkKeepsPlace(j.deps.Settings, r.Current, r.Next, delay)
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
	outgoing := slicex.Map(jobs, func(job *host.ChangedJob) core.Outgoing { return core.Outgoing{Job: job.New, Delay: job.Delay} })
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
	process, err := j.deps.Process(to)
	if err != nil {
		return nil, err
	}
	port, err := j.deps.Publishers.Port(ctx, process.Name)
	if err != nil {
		return nil, err
	}
	port = host.DirectPort(port)
	return core.NewPublisher(host.LimitSize(port, process), core.PublisherConfig{Format: process.Format, Extensions: []core.Extension{j.Recorder.Extension(process.Name)}}), nil
}
