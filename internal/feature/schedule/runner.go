package schedule

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	missedAfter    = time.Minute     // a tick that is later than this counts as missed
	leaseTime      = 5 * time.Second // how long a host that crashed while publishing delays a tick
	busyDelay      = 200 * time.Millisecond
	maxBackoff     = 5 * time.Second
	publishTimeout = 20 * time.Second
	shutdownGrace  = 2 * time.Second
	maxBatch       = 500
)

var errBusy = errors.New("another host is publishing")

// runner publishes the ticks of one schedule of the config.
type runner struct {
	timeline
	name     storedName
	store    positionStore
	clock    clock
	publish  core.PublishFunc
	log      *slog.Logger
	failures *failureWriter
	pauses   *processPauses
	drops    failureStore // nil if the store keeps no failure lists

	outage        warn.Outage
	failure       string    // the latest error since the last successful step
	position      time.Time // no tick up to this time is left to publish
	lastHeartbeat time.Time // zero until the first one is stored
}

// skippedSuffix ends the key of the time up to which missed ticks were dropped. The position cannot
// hold that time, because it is also the last run.
const skippedSuffix = ":skipped"

func (r *runner) positionKey() string { return r.name.positionKey(r.schedule) }

// startingPosition adds a millisecond that tells it from a tick, which is a whole second.
func startingPosition(t time.Time) time.Time { return t.Truncate(time.Second).Add(time.Millisecond) }

// isLastRun reports whether a stored position is a published tick.
func isLastRun(position int64) bool { return position > 0 && position%1000 == 0 }

// at returns the timeline of a config's schedule from its stored position on.
func (t timeline) at(position int64) timeline {
	line := timeline{schedule: t.schedule, table: t.table}
	if isLastRun(position) {
		return line.afterRun(time.UnixMilli(position))
	}
	return line
}

func (r *runner) run(ctx context.Context) {
	r.position = startingPosition(r.clock.now())
	claim := state.Claim{Key: r.positionKey() + ":lease", Owner: rand.Text()}
	for failures := 0; ctx.Err() == nil; {
		err := r.step(ctx, claim)
		switch {
		case errors.Is(err, errBusy):
			wait.Sleep(ctx, busyDelay)
		case errors.Is(err, errProcessPaused):
			r.awaitResume(ctx)
		case err != nil && ctx.Err() == nil:
			if !state.IsStoreError(err) { // The store logs its outage once for all schedules.
				r.outage.Failed(r.log).Error("schedule.error", "error", mask.URL(err.Error()))
			}
			r.failures.note(string(r.name), err.Error())
			r.failure = err.Error()
			failures++
			wait.Sleep(ctx, backoff.Policy{First: busyDelay, Limit: maxBackoff}.Step(failures))
		default:
			failures = 0
			r.failure = ""
			r.outage.Ended(r.log).Info("schedule.recovered")
			r.sleepUntil(ctx, r.next(r.position))
		}
	}
}

// awaitResume also returns after an error, which the next step reports.
func (r *runner) awaitResume(ctx context.Context) {
	for wait.Sleep(ctx, pollInterval) {
		_, err := r.pauses.check(ctx, r.schedule.Process)
		if !errors.Is(err, errProcessPaused) || r.heartbeat(ctx) != nil {
			return
		}
	}
}

// sleepUntil follows the wall clock, which may be set or may run on during a suspend.
func (r *runner) sleepUntil(ctx context.Context, t time.Time) {
	for ctx.Err() == nil && r.clock.now().Before(t) && !r.isAhead() {
		limited, cancel := context.WithTimeout(ctx, t.Sub(r.clock.now()))
		_ = r.heartbeat(limited) // the next step reports a store that is down
		cancel()
		wait.Sleep(ctx, min(t.Sub(r.clock.now()), heartbeatInterval))
	}
}

// step publishes the due ticks while it holds the schedule's lease.
func (r *runner) step(ctx context.Context, claim state.Claim) error {
	ctx, cancel := wait.WithGrace(ctx, shutdownGrace, publishTimeout)
	defer cancel()
	statuses, err := r.store.Acquire(ctx, leaseTime, claim)
	if err != nil {
		return err
	}
	if !statuses[0].Acquired {
		return errBusy
	}
	defer func() { _ = r.store.Finish(ctx, claim) }() // the lease expires if this fails
	renewal := r.store.Renewal(leaseTime/3, func(context.Context) error {
		_, err := r.store.Acquire(state.ForRenewal(ctx), leaseTime, claim)
		return err
	})
	renewal.Start()
	defer renewal.End()

	if r.lastHeartbeat.IsZero() {
		err = r.inherit(ctx)
	}
	if err != nil {
		return err
	}
	stored, err := r.storedPosition(ctx)
	if err == nil && r.lastHeartbeat.IsZero() {
		stored, err = r.skipOtherTimings(ctx, stored)
	}
	if err == nil {
		err = r.heartbeat(ctx)
	}
	if err != nil {
		return err
	}
	now := r.clock.now()
	paused, resumed, err := r.store.pause(ctx, string(r.name), readPause)
	if err != nil {
		return err
	}
	if paused { // the stored position stays, because it is also the last run
		r.position = startingPosition(now)
		return nil
	}
	r.timeline = r.at(stored)
	position := time.UnixMilli(max(stored, resumed))
	var pausedUntil time.Time
	if r.hasTick(position, now) {
		pausedUntil, err = r.pauses.check(ctx, r.schedule.Process)
	}
	if err != nil {
		return err
	}
	r.position = r.skipMissed(position, pausedUntil, now)
	if !r.hasTick(position, r.position) {
		return r.publishDue(ctx, now)
	}
	if err := r.reportDropped(ctx, position, pausedUntil); err != nil {
		return err
	}
	if err := r.publishDue(ctx, now); err != nil {
		return err // the schedule stays overdue
	}
	_, err = r.advance(ctx, r.positionKey()+skippedSuffix, r.position.UnixMilli())
	return err
}

// reportDropped logs and stores the ticks between the stored position and the runner's, apart from
// those that an earlier step has dropped.
func (r *runner) reportDropped(ctx context.Context, stored, pausedUntil time.Time) error {
	skipped, err := r.advance(ctx, r.positionKey()+skippedSuffix, 0)
	if err != nil {
		return err
	}
	from := time.UnixMilli(max(stored.UnixMilli(), skipped.value))
	if !r.hasTick(from, r.position) {
		return nil
	}
	first := r.next(from)
	r.log.Warn("schedule.missed", "from", first, "resumes", r.next(r.position))
	if r.drops == nil {
		return nil
	}
	dropped := gap{timeline: r.timeline, name: string(r.name), source: schedule.SourceConfig, from: from, to: r.position, cause: r.causeSince(ctx, first, pausedUntil)}
	// The ticks matter more than this note, and the log has the gap too.
	_ = noteGaps(ctx, r.drops, []gap{dropped})
	return nil
}

// causeSince returns why no tick was published since a time: a pause, the error of this host, or else of another.
func (r *runner) causeSince(ctx context.Context, t, pausedUntil time.Time) string {
	if !pausedUntil.Before(t) {
		return causePaused
	}
	if r.failure != "" {
		return r.failure
	}
	noted, _ := r.drops.readFailures(ctx, failedTicks, []string{string(r.name)})
	if len(noted) > 0 && !noted[0].at.Before(t) {
		return noted[0].cause
	}
	return causeNoHost
}

// storedPosition returns the position in the store. The runner's own replaces it if the schedule is
// new, if the store has lost it, or if a wrong clock has put it in the future.
func (r *runner) storedPosition(ctx context.Context) (int64, error) {
	stored, err := r.advance(ctx, r.positionKey(), 0)
	if err != nil {
		return 0, err
	}
	if stored.wasAhead {
		r.log.Warn("schedule.clock_jumped", "detail", "a wrong clock had put the schedule in the future; it continues from now")
	}
	if r.isAhead() || (r.lastHeartbeat.IsZero() && r.clock.skewed) {
		r.position = startingPosition(r.clock.now())
	}
	if stored.value == 0 {
		stored, err = r.advance(ctx, r.positionKey(), r.position.UnixMilli())
	}
	return stored.value, err
}

// publishDue publishes first and stores the position afterwards, so a crash can repeat a
// tick but cannot lose it.
func (r *runner) publishDue(ctx context.Context, now time.Time) error {
	ticks, jobs, err := r.due(r.position, now, maxBatch)
	if err != nil {
		return err
	}
	for _, out := range jobs {
		_ = out.Job.Meta.Set("publishId", r.name.publishID()) // A string always encodes.
	}
	n, failed := confirmed(jobs, r.publish(ctx, jobs))
	if n == 0 {
		return failed
	}
	r.position = ticks[n-1]
	r.log.Debug("schedule.published", "jobId", r.schedule.JobID(r.position), "ticks", n)
	_, err = r.advance(ctx, r.positionKey(), r.position.UnixMilli())
	if err == nil {
		_, err = r.advance(ctx, bareName(r.schedule).positionKey(r.schedule), r.position.UnixMilli())
	}
	return errors.Join(failed, err)
}
