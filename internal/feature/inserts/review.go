package inserts

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
)

// review is one batch of a process's inserted jobs.
type review struct {
	feature *Feature
	tracker *track.Tracker // nil without tracking
	process *config.Process
	batch   brokerops.Review
	held    bool

	// publishes are the jobs that go through the publish interceptors, and then back into their rows.
	publishes []core.Outgoing
	// positions maps the id of each job in publishes to its position in the batch.
	positions map[string]int
	unchanged []int
	recorded  bool
	// ids has those of the jobs that it has read.
	ids map[string]bool
}

func (r *review) run(ctx context.Context) error {
	r.positions = map[string]int{}
	r.ids = map[string]bool{}
	jobs, cancelled, err := r.read(ctx)
	if err != nil {
		return err
	}
	for i, stored := range r.batch.Jobs() {
		if !r.add(ctx, i, jobs[i], stored.Due, cancelled[jobs[i]]) {
			break
		}
	}
	duplicates, failed := r.publish(ctx)
	if r.recorded {
		err := r.tracker.Recorder.Flush(ctx)
		if err != nil {
			return err
		}
	}
	return errors.Join(failed, r.batch.Drop(ctx, duplicates), r.batch.Pass(ctx, r.unchanged))
}

// read parses the batch. A job is nil if the decision about it is left to its worker.
//
// It first carries out the queue's cancellations. A transaction may have cancelled a job and then published another
// with its unique key, and has committed both before the batch was read.
func (r *review) read(ctx context.Context) (jobs []*core.Job, cancelled map[*core.Job]bool, err error) {
	for _, stored := range r.batch.Jobs() {
		job, err := r.process.Parser().Parse(ctx, stored.Delivery())
		if err != nil || job.Type == core.TypeUndecoded {
			job = nil
		}
		jobs = append(jobs, job)
	}
	if r.tracker == nil || !r.feature.hasRecordsBeside(r.process) {
		return jobs, nil, nil
	}
	requests := brokerops.RequestFilter{Queue: r.process.Queue, Kind: brokerops.CancelRequest}
	if err := r.feature.carryOutAll(ctx, r.feature.Connections.InserterOf(r.process), requests); err != nil {
		return nil, nil, err
	}
	parsed := slices.DeleteFunc(slices.Clone(jobs), func(job *core.Job) bool { return job == nil })
	answers, err := r.tracker.Queries.AreCancelled(ctx, r.process.Name, parsed)
	cancelled = map[*core.Job]bool{}
	for i, job := range parsed {
		cancelled[job] = answers[i]
	}
	return jobs, cancelled, err
}

// add decides what a job needs. It returns false if the job must wait for the next batch.
func (r *review) add(ctx context.Context, position int, job *core.Job, due time.Time, isCancelled bool) bool {
	if job == nil {
		r.unchanged = append(r.unchanged, position)
		return true
	}
	r.ids[job.ID] = true
	out := core.Outgoing{Job: job}
	if !due.IsZero() {
		out.Delay = max(time.Until(due), 0)
	}
	// A cancelled job must take no key, and keep the identity by which its worker drops it.
	if isCancelled || !r.needsPublish(job) || !r.isPublishable(out) {
		r.unchanged = append(r.unchanged, position)
		if r.tracker != nil {
			r.tracker.Recorder.Published(ctx, r.process.Name, out)
			r.recorded = true
		}
		return true
	}
	_, repeatsID := r.positions[job.ID]
	if !repeatsID {
		r.positions[job.ID] = position
		r.publishes = append(r.publishes, out)
	}
	return !repeatsID
}

// needsPublish is also true for a job without an identity. Tracking would take a later row with the same
// content for it, and could cancel that one instead. Another program's message is never rewritten.
func (r *review) needsPublish(job *core.Job) bool {
	return job.Origin() == nil && (r.held || job.Meta.String("publishId") == "")
}

// isPublishable is false for a job that a publish would refuse. Its transaction has committed, so it runs as it is.
func (r *review) isPublishable(out core.Outgoing) bool {
	err := cmp.Or(r.feature.Publishers.CheckOptions(r.process, out), host.CheckSize(r.process, out.Job))
	if err != nil {
		r.feature.Logger().Warn("inserts.options_ignored", "process", r.process.Name, "jobId", out.Job.ID, "error", err.Error())
	}
	return err == nil
}

func (r *review) publish(ctx context.Context) (duplicates []int, failed error) {
	publisher := r.feature.Publishers.PublisherThrough(r.process, r, r.feature.Features.Extensions(r.process))
	var dropped []unique.Dropped
	for i, err := range publisher.PublishBatch(context.WithValue(ctx, reviewing{}, true), r.publishes) {
		id := r.publishes[i].Job.ID
		duplicate, isDuplicate := errors.AsType[*unique.DuplicateError](err)
		switch {
		case isDuplicate:
			r.feature.Logger().Info("inserts.duplicate", "process", r.process.Name, "jobId", id, "error", err.Error())
			duplicates = append(duplicates, r.positions[id])
			if r.tracker != nil && duplicate.JobID != id {
				dropped = append(dropped, unique.Dropped{Outgoing: r.publishes[i], FirstID: duplicate.JobID})
			}
		case errors.Is(err, core.ErrTooLarge): // the members that the interceptors have added made it too large
			r.unchanged = append(r.unchanged, r.positions[id])
		case !errors.Is(err, core.ErrNotSent) && !errors.Is(err, core.ErrStale):
			failed = cmp.Or(failed, err)
		}
	}
	if err := r.feature.Unique.NoteDropped(ctx, r.process, dropped); err != nil {
		return nil, errors.Join(failed, err)
	}
	return duplicates, failed
}

// Publish implements core.PublishPort. It puts each job into the row that it came from.
func (r *review) Publish(ctx context.Context, msgs []core.Message) []error {
	positions := make([]int, len(msgs))
	for i, m := range msgs {
		positions[i] = r.positions[m.ID]
	}
	r.recordEarly(ctx, msgs)
	return r.batch.Replace(ctx, positions, msgs)
}

// recordEarly records jobs before their rows count as reviewed, because a search by id would find neither in between.
// It takes only those with a publishId. Each reviewer gives any other job an identity of its own, and only one wins.
func (r *review) recordEarly(ctx context.Context, msgs []core.Message) {
	if r.tracker == nil || !r.tracker.Healthy() || !r.held {
		return
	}
	for _, m := range msgs {
		job, err := r.process.Format.Decode(m.Body)
		if err == nil && job.Meta.String("publishId") != "" {
			r.tracker.Recorder.Published(ctx, r.process.Name, core.Outgoing{Job: job, Delay: m.Delay})
		}
	}
	_ = r.tracker.Recorder.Flush(ctx) // The tracker logs an error, and repeats the write.
}

// Close implements core.PublishPort.
func (*review) Close(context.Context) error { return nil }
