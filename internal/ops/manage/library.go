package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// recordKeeper is a driver beside whose queues a library can keep a record of each job. Its drains, publishes and
// dead letters update those by themselves. Each method waits for the broker, and can be repeated.
type recordKeeper interface {
	RecordedJobs(ctx context.Context, b core.Binding, ids []string) ([]*core.Job, error)
	CancelRecords(ctx context.Context, b core.Binding, jobs []*core.Job) error
	DeleteRecords(ctx context.Context, b core.Binding, jobs []*core.Job) error
}

// libraryJobs are changed jobs of the processes with the key library. A library reads its queue and not the
// tracking store, so a cancellation or removal has to show at the broker.
type libraryJobs struct {
	deps    *Deps
	tracker *track.Tracker
	// refs has the jobs by process and id.
	refs map[string]map[string]track.Ref
	size int
}

func newLibraryJobs(deps *Deps, tracker *track.Tracker, refs ...track.Ref) *libraryJobs {
	l := &libraryJobs{deps: deps, tracker: tracker, refs: map[string]map[string]track.Ref{}}
	for _, ref := range refs {
		l.add(ref)
	}
	return l
}

// add ignores the job of any other process.
func (l *libraryJobs) add(ref track.Ref) {
	process := l.deps.Config().Process(ref.Process)
	if process == nil || process.Library == "" {
		return
	}
	if l.refs[ref.Process] == nil {
		l.refs[ref.Process] = map[string]track.Ref{}
	}
	l.refs[ref.Process][ref.ID] = ref
	l.size++
}

// eachRecorded visits the publishes that the library's records of the jobs describe, in bounded batches.
func (l *libraryJobs) eachRecorded(ctx context.Context, visit func(recordKeeper, core.Binding, []*core.Job) error) error {
	for name, refs := range l.refs {
		process, keeper, err := host.DriverAs[recordKeeper](l.deps.Connections, name, "records")
		if errors.Is(err, errors.ErrUnsupported) {
			continue
		}
		if err != nil {
			return err
		}
		binding := l.deps.Binding(process)
		for ids := range slices.Chunk(slices.Collect(maps.Keys(refs)), orphanBatch) {
			jobs, err := keeper.RecordedJobs(ctx, binding, ids)
			if err == nil {
				err = visit(keeper, binding, jobs)
			}
			if err != nil {
				return fmt.Errorf("the application may still see the jobs: %w", err)
			}
		}
	}
	return nil
}

// cancelRecords spares a job that the application has added since the cancellation.
func (l *libraryJobs) cancelRecords(ctx context.Context) error {
	return l.eachRecorded(ctx, func(keeper recordKeeper, b core.Binding, jobs []*core.Job) error {
		areCancelled, err := l.tracker.Queries.AreCancelled(ctx, b.Process, jobs)
		if err != nil {
			return err
		}
		var cancelled []*core.Job
		for i, job := range jobs {
			if areCancelled[i] {
				cancelled = append(cancelled, job)
			}
		}
		return keeper.CancelRecords(ctx, b, cancelled)
	})
}

func (l *libraryJobs) deleteRecords(ctx context.Context) error {
	return l.eachRecorded(ctx, func(keeper recordKeeper, b core.Binding, jobs []*core.Job) error {
		isOtherPublish := func(job *core.Job) bool { return !l.refs[b.Process][job.ID].Describes(job) }
		return keeper.DeleteRecords(ctx, b, slices.DeleteFunc(jobs, isOtherPublish))
	})
}

// eraseStale deletes the messages of the jobs' cancelled and replaced publishes, and then forgets the jobs. It reads
// their whole queues. An error is only logged, because workers drop such messages anyway.
func (l *libraryJobs) eraseStale(ctx context.Context) {
	for name := range l.refs {
		err := l.eraseStaleOf(ctx, name)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			l.deps.Logger().Warn("tracking.message_not_erased", "process", name, "error", host.Masked(err))
		}
	}
	clear(l.refs)
	l.size = 0
}

func (l *libraryJobs) eraseStaleOf(ctx context.Context, name string) error {
	var outage error
	stale := sweep{deps: l.deps, change: host.Change{Kind: host.Empty, Process: name}, covers: func(job *core.Job) bool {
		_, isChanged := l.refs[name][job.ID]
		if !isChanged || outage != nil {
			return false
		}
		var areCancelled []bool
		areCancelled, outage = l.tracker.Queries.AreCancelled(ctx, name, []*core.Job{job})
		return areCancelled[0]
	}}
	_, err := stale.run(ctx)
	return cmp.Or(err, outage)
}

// showCancellation makes the cancellation of one job visible to the library of its process.
func (j *Jobs) showCancellation(ctx context.Context, id string) error {
	cancelled := newLibraryJobs(j.deps, j.Tracker)
	for _, process := range j.deps.Config().Processes {
		isInScope := j.process == "" || j.process == process.Name
		if process.Library == "" || !isInScope {
			continue
		}
		_, err := j.Tracker.In(process.Name).Queries.Get(ctx, id)
		if !errors.Is(err, tracking.ErrNotFound) {
			cancelled.add(track.Ref{ID: id, Process: process.Name})
		}
	}
	err := cancelled.cancelRecords(ctx)
	cancelled.eraseStale(ctx)
	return err
}
