package manage

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// emptying is one call of Empty.
type emptying struct {
	deps    *Deps
	process *config.Process
	tracker *track.Tracker // nil if tracking is off
	path    *host.Path
	opts    tracking.ActionOptions
	report  tracking.ActionReport
}

// Empty deletes the ready and delayed jobs of a process. Jobs that a worker holds and dead letters
// stay. Messages of cancelled jobs are deleted too, but not counted. If ctx ends, Empty finishes its
// current batch and returns the context's error.
func Empty(ctx context.Context, deps *Deps, name string, opts tracking.ActionOptions) (tracking.ActionReport, error) {
	process, drainer, err := host.DriverAs[transport.Drainer](deps.Connections, name, "empty")
	err = cmp.Or(checkActionLimit(opts.Limit), err)
	if err != nil {
		return tracking.ActionReport{}, err
	}
	e := &emptying{deps: deps, process: process, opts: opts}
	if jobs, err := JobsOf(deps); err == nil {
		e.tracker = jobs.Tracker
	} else if deps.Config().Tracking != nil {
		// Without the tracker, the records of the deleted jobs would stay in a waiting state.
		return e.report, host.Errorf(host.ErrEmbedded, "%w", err)
	}
	checker, exclusive := drainer.(brokerops.DrainChecker)
	if exclusive {
		if err := checker.CheckDrain(ctx, deps.Binding(process)); errors.Is(err, brokerops.ErrQueueInUse) {
			return e.report, host.Errorf(tracking.ErrWrongState, "process %s cannot be emptied: %w", name, err)
		} else if err != nil {
			return e.report, err
		}
	}
	jobs, stale, complete, err := e.count(ctx)
	if err != nil || opts.DryRun {
		return tracking.ActionReport{Done: min(jobs, e.room()), Incomplete: err == nil && !complete}, err
	}
	finished := logAction(ctx, deps.Settings, "empty", opts.Limit, slog.Group("filter", "process", name))
	err = deps.Features.Change(ctx, host.Change{Kind: host.Empty, Process: name}, func(path *host.Path) error {
		e.path = path
		err := e.drain(ctx, drainer, stale)
		if err != nil || exclusive {
			return err
		}
		return e.cancelUnreachable(ctx)
	})
	finished(e.report, err)
	if err == nil {
		// The count is only a hint, so an error is ignored.
		e.report.Left, _, _, _ = e.count(ctx)
	}
	return e.report, err
}

// count returns the waiting jobs, and the further messages that belong to cancelled jobs. Unless complete is
// set, jobs is a lower bound, which no caller may take for a limit.
func (e *emptying) count(ctx context.Context) (jobs, stale int, complete bool, err error) {
	stats, err := e.deps.Queues.Inspect(ctx, e.process.Name)
	if errors.Is(err, host.ErrNoCounts) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	sum := func() int { return int(*cmp.Or(stats.Ready, new(int64)) + *cmp.Or(stats.Delayed, new(int64))) }
	messages := sum()
	e.deps.Queues.Recount(ctx, e.process.Name, &stats)
	stale = max(messages-sum(), 0)
	if stats.Counted > 0 {
		return max(int(stats.Counted)-stale, 0), stale, false, nil
	}
	return sum(), stale, stats.Ready != nil && stats.Delayed != nil, nil
}

// room is how many more jobs the limit allows.
func (e *emptying) room() int { return cmp.Or(e.opts.Limit, math.MaxInt) - e.report.Done }

// drain deletes messages up to the limit. The driver counts stale messages too, so it is first
// asked for that many more. A batch that would exceed the limit is refused and read again.
func (e *emptying) drain(ctx context.Context, drainer transport.Drainer, stale int) error {
	work, cancel := finishing(ctx)
	defer cancel()
	for ; e.room() > 0; stale = 0 {
		asked, seen := 0, 0
		if e.opts.Limit > 0 {
			asked = e.room() + min(stale, math.MaxInt-e.room())
		}
		deleted := e.report.Done
		var refusal error
		err := drainer.Drain(work, e.deps.Binding(e.process), asked, func(batch []transport.StoredJob) error {
			seen += len(batch)
			deleted = e.report.Done
			// The driver has deleted the previous batch.
			refusal = cmp.Or(e.path.Commit(work), ctx.Err())
			if refusal == nil {
				refusal = e.discard(work, batch)
			}
			return refusal
		})
		// The broker has failed, and may or may not have deleted the last batch.
		if err != nil && refusal == nil && e.report.Done > deleted {
			e.report.Done = deleted
			e.report.Incomplete = true
		}
		if !errors.Is(err, errLimit) && (err != nil || asked == 0 || seen < asked) {
			return err
		}
	}
	return nil
}

// discard checks and prepares a batch, before the driver deletes it.
func (e *emptying) discard(ctx context.Context, batch []transport.StoredJob) error {
	var jobs []*host.ChangedJob
	for _, stored := range batch {
		job, err := e.process.Parser().Parse(ctx, stored.Delivery())
		if err == nil {
			jobs = append(jobs, &host.ChangedJob{Old: job, Due: stored.Due})
		}
	}
	err := e.path.Check(ctx, jobs)
	if err != nil {
		return err
	}
	// A drain deletes whole batches, so a feature that has refused a job publishes it again.
	n := len(batch)
	for _, job := range jobs {
		if job.IsStale || job.Err != nil {
			n--
		}
	}
	if n > e.room() {
		return errLimit
	}
	err = e.path.Prepare(ctx)
	if err != nil {
		return err
	}
	e.report.Done += n
	if e.opts.Progress != nil {
		e.opts.Progress(e.report)
	}
	return nil
}

// cancelUnreachable cancels the tracked delayed jobs that a drain cannot read, such as those that a
// RabbitMQ worker or the delay plugin holds, and the jobs that wait for a limit or breaker.
func (e *emptying) cancelUnreachable(ctx context.Context) (err error) {
	states := []tracking.State{tracking.StateDelayed, tracking.StateFailed}
	if e.process.HoldsJobs() {
		states = append(states, tracking.StateInactive)
	}
	for _, state := range states {
		if e.tracker == nil || e.room() == 0 || err != nil {
			break
		}
		b := &bulk{Jobs: &Jobs{Tracker: e.tracker, deps: e.deps}, action: ActionCancel, report: e.report}
		b.opts = tracking.ActionOptions{Limit: e.room(), Progress: e.opts.Progress}
		err = b.run(ctx, tracking.Selection{Process: e.process.Name, State: state})
		e.report = b.report
	}
	return err
}
