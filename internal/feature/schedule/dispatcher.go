package schedule

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

const (
	// rejectedDelay is the wait before another attempt at a job that is invalid or too large.
	rejectedDelay   = 30 * time.Second
	maxFailureBytes = 300
)

// dispatcher publishes the due ticks of one shard. One goroutine uses it at a time.
type dispatcher struct {
	catalog  catalog
	shard    string
	publish  core.PublishFunc
	shadowed func(name string) bool
	log      *slog.Logger
	failures *failureWriter
	// checkPause is processPauses.check for the shard's process.
	checkPause func(context.Context) (pausedUntil time.Time, _ error)
	isRunning  atomic.Bool
	repeats    map[string]*warn.Outage // The keys are log events.
	outage     failure                 // the poller's latest error from the store
}

// attempt is the work on one leased schedule. It updates the record's position and last run.
type attempt struct {
	record
	table *schedule.Timetable // nil if the definition is unusable
	ticks []time.Time
	jobs  []core.Outgoing
	err   error
	gap   *gap // nil unless ticks are dropped
}

// drain publishes batches until nothing is due.
func (d *dispatcher) drain(ctx context.Context) {
	for more := true; more && ctx.Err() == nil; {
		var err error
		more, err = d.step(ctx)
		if err != nil {
			wait.Sleep(ctx, pollInterval)
		}
	}
}

// step leases a batch, publishes it and then stores the positions, so a crash can repeat a tick
// but cannot lose it. It returns an error if the next batch would probably fail too.
func (d *dispatcher) step(ctx context.Context) (more bool, err error) {
	ctx, cancel := wait.WithGrace(ctx, shutdownGrace, publishTimeout+leaseTime)
	defer cancel()
	pausedUntil, err := d.checkPause(ctx)
	if err != nil {
		return false, err
	}
	held := lease{shard: d.shard, owner: rand.Text()[:12], duration: leaseTime}
	leased, now, err := d.catalog.store.lease(ctx, held, chunkSize)
	if len(leased) == 0 {
		return false, err
	}
	var names []string
	for i := range leased {
		names = append(names, leased[i].name)
	}
	renewal := d.catalog.store.Renewal(leaseTime/3, func(context.Context) error { return d.catalog.store.renew(state.ForRenewal(ctx), held, names) })
	renewal.Start()
	defer renewal.End()

	batch := d.plan(leased, pausedUntil, now)
	d.send(ctx, batch)
	var outcomes []outcome
	var gaps []gap
	for _, a := range batch {
		if a.gap != nil {
			gaps = append(gaps, *a.gap)
		}
		o := a.outcome(now)
		outcomes = append(outcomes, o)
		if o.failure != "" {
			d.failures.note(o.name, o.failure)
		}
	}
	// The positions matter more than this list. If they are not stored either, the next lease notes the gaps.
	_ = noteGaps(ctx, d.catalog.failures, gaps)
	// Giving up would repeat the ticks.
	err = storehealth.Retry(ctx, func() error { return d.catalog.store.finish(ctx, held, outcomes) }, nil)
	more = len(batch) == chunkSize
	if more && !slices.ContainsFunc(batch, func(a *attempt) bool { return a.err == nil || a.rejected() }) {
		err = batch[0].err
	}
	return more, err
}

// plan applies the policies for missed ticks and builds the jobs.
func (d *dispatcher) plan(leased []record, pausedUntil, now time.Time) (batch []*attempt) {
	var missed, shadowed []string
	tables := map[timing]*schedule.Timetable{}
	for _, r := range leased {
		a := &attempt{record: r, table: tables[r.timing]}
		batch = append(batch, a)
		if a.table == nil || a.damage != nil {
			a.table, a.err = a.timetable()
			if a.err != nil {
				continue
			}
			tables[r.timing] = a.table
		}
		if d.shadowed(a.name) {
			a.position = now.UnixMilli()
			shadowed = append(shadowed, a.name)
			continue
		}
		stored := time.UnixMilli(a.position)
		line := a.timeline(a.table).postponedTo(time.UnixMilli(a.wasDue), stored)
		position := line.skipMissed(stored, pausedUntil, now)
		a.position = position.UnixMilli()
		if line.hasTick(stored, position) {
			missed = append(missed, a.name)
			a.gap = &gap{timeline: line, name: a.name, source: schedule.SourceRuntime, from: stored, to: position, cause: d.causeSince(a, line.next(stored), pausedUntil)}
		}
		a.ticks, a.jobs, a.err = line.due(position, now, maxBatch/len(leased))
		if a.err != nil {
			a.table = nil
		}
	}
	d.report(slog.LevelWarn, "schedule.missed", missed)
	d.report(slog.LevelWarn, "schedule.shadowed", shadowed, "detail", "the config has a schedule of the same name; delete the run-time schedule")
	return batch
}

// causeSince returns why no tick of a schedule was published since a time.
func (d *dispatcher) causeSince(a *attempt, t, pausedUntil time.Time) string {
	switch {
	case !pausedUntil.Before(t):
		return causePaused
	case a.failure != "":
		return a.failure
	case d.outage.at.After(t):
		return d.outage.cause
	}
	return causeNoHost
}

// send publishes the jobs of a batch together. If one schedule's job keeps the others from being
// sent, it tries again without that schedule.
func (d *dispatcher) send(ctx context.Context, batch []*attempt) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	for pending := slices.DeleteFunc(slices.Clone(batch), func(a *attempt) bool { return len(a.jobs) == 0 }); len(pending) > 0; {
		var jobs []core.Outgoing
		for _, a := range pending {
			jobs = append(jobs, a.jobs...)
		}
		errs := d.publish(ctx, jobs)
		if errs == nil {
			errs = make([]error, len(jobs))
		}
		var unsent []*attempt
		for _, a := range pending {
			own := errs[:len(a.jobs)]
			errs = errs[len(own):]
			d.confirm(a, own)
			if errors.Is(a.err, core.ErrNotSent) {
				unsent = append(unsent, a)
			}
		}
		if len(unsent) == len(pending) {
			break
		}
		pending = unsent
	}
	var failed []string
	var cause error
	for _, a := range slices.Backward(batch) {
		if a.err != nil {
			failed, cause = append(failed, a.name), a.err
		}
	}
	slices.Reverse(failed)
	if cause != nil {
		d.report(slog.LevelError, "schedule.error", failed, "error", host.Masked(cause))
	}
}

// confirm moves a schedule's position past its confirmed ticks.
func (d *dispatcher) confirm(a *attempt, errs []error) {
	var n int
	n, a.err = confirmed(a.jobs, errs)
	if n > 0 {
		lastTick := a.ticks[n-1].UnixMilli()
		a.position = lastTick
		a.lastRun = lastTick
		d.log.Debug("schedule.published", "schedule", a.name, "jobId", a.jobs[n-1].Job.ID, "ticks", n)
	}
	a.ticks = a.ticks[n:]
	a.jobs = a.jobs[n:]
}

// report logs an event for many schedules in one line that names the first.
func (d *dispatcher) report(level slog.Level, event string, names []string, args ...any) {
	if len(names) == 0 {
		return
	}
	if d.repeats == nil {
		d.repeats = map[string]*warn.Outage{}
	}
	if d.repeats[event] == nil {
		d.repeats[event] = new(warn.Outage)
	}
	d.repeats[event].Failed(d.log).Log(context.Background(), level, event, append([]any{"schedule", names[0], "schedules", len(names)}, args...)...)
}

// rejected reports whether the error concerns only this schedule.
func (a *attempt) rejected() bool {
	return a.table == nil || errors.Is(a.err, core.ErrTooLarge) || errors.Is(a.err, host.ErrInvalid)
}

// outcome says when to look at the schedule again. A schedule that is still behind goes to the end
// of the line. After an error it waits as long as its tick is late, which doubles the delay.
func (a *attempt) outcome(now time.Time) outcome {
	due, failure := now.Add(rejectedDelay), ""
	if !a.rejected() {
		due = a.timeline(a.table).next(time.UnixMilli(a.position))
		if a.err != nil {
			due = now.Add(min(max(now.Sub(due), busyDelay), maxBackoff))
		} else if due.Before(now) {
			due = now
		}
	}
	if a.err != nil {
		failure = errtext.Cut(host.Masked(a.err), maxFailureBytes)
	}
	return outcome{name: a.name, due: due, progress: progress{revision: a.revision, position: a.position, lastRun: a.lastRun, failure: failure}}
}
