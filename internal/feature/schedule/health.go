package schedule

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// maxUnhealthy bounds the run-time schedules that Unhealthy reads.
const maxUnhealthy = 1000

// stateAt derives the state of a schedule from its other fields.
func stateAt(status schedule.Status, now time.Time) schedule.State {
	switch {
	case status.Shadowed:
		return schedule.StateShadowed
	case status.Paused:
		return schedule.StatePaused
	case status.Error != "":
		return schedule.StateFailing
	case !status.NextRun.IsZero() && now.Sub(status.NextRun) > missedAfter:
		return schedule.StateOverdue
	}
	return schedule.StateActive
}

// addProgress adds the last run, the pause and the next tick that is left to publish to a schedule of the config.
func addProgress(ctx context.Context, f *Feature, line timeline, status *schedule.Status) error {
	store, err := f.Stores.HostsState("schedules")
	if noCatalog(err) { // no shared store has the progress, so only the schedule's host knows it
		return nil
	} else if err != nil {
		return err
	}
	positions := storeOn(store)
	name := storedNameOf(f, line.schedule)
	paused, resumed, err := positions.pause(ctx, string(name), readPause)
	if err != nil {
		return err
	}
	stored, err := positions.read(ctx, progressKeys(name, line.schedule)...)
	if err == nil && stored[3].value == 0 { // It will inherit these.
		name = bareName(line.schedule)
		wasPaused, wasResumed, pauseErr := positions.pause(ctx, string(name), readPause)
		paused = paused || wasPaused
		resumed = max(resumed, wasResumed)
		stored, err = positions.read(ctx, progressKeys(name, line.schedule)...)
		err = errors.Join(pauseErr, err)
	}
	if err != nil {
		return err
	}
	position, skipped, heartbeat, now := stored[0].value, stored[1].value, stored[2].value, stored[0].now
	if isLastRun(position) {
		setLastRun(status, position)
	}
	if position == 0 { // the store has lost it, or no host has started
		position = heartbeat
	}
	status.Paused = paused
	if !paused && position == 0 {
		status.Error = "no host has started with this schedule"
	} else if !paused {
		status.NextRun = line.at(stored[0].value).next(time.UnixMilli(max(position, skipped, resumed)))
	}
	status.State = stateAt(*status, now)
	return nil
}

// addFailures marks the schedules whose latest job has died, and those of the config whose next
// tick a host has failed to publish. A run-time schedule has the latter in its record. It also adds
// the dropped ticks, and the pauses of processes.
func addFailures(ctx context.Context, feature *Feature, statuses []schedule.Status) error {
	addProcessPauses(ctx, feature, statuses)
	c, err := openCatalog(feature)
	if noCatalog(err) {
		return nil
	} else if err != nil {
		return err
	}
	for chunk := range slices.Chunk(statuses, chunkSize) {
		if err := addDrops(ctx, feature, c.failures, chunk); err != nil {
			return err
		}
		var names []string
		running := map[string]*schedule.Status{}
		for i := range chunk {
			if status := &chunk[i]; !status.Paused && !status.Shadowed {
				for _, name := range namesInLists(feature, status.Name) {
					names, running[name] = append(names, name), status
				}
			}
		}
		ticks, ticksErr := c.failures.readFailures(ctx, failedTicks, names)
		if ticksErr != nil {
			return ticksErr
		}
		jobs, jobsErr := c.failures.readFailures(ctx, deadJobs, names)
		if jobsErr != nil {
			return jobsErr
		}
		for _, f := range ticks {
			if status := running[f.name]; status.Source == schedule.SourceConfig && !f.at.Before(status.NextRun) {
				status.Error = f.cause
				status.State = schedule.StateFailing
			}
		}
		for _, f := range jobs {
			status := running[f.name]
			status.LastJobError = f.cause
			if status.State == schedule.StateActive {
				status.State = schedule.StateFailing
			}
		}
	}
	return nil
}

// addProcessPauses corrects the state of the schedules that are overdue only because they wait for a resume.
func addProcessPauses(ctx context.Context, f *Feature, statuses []schedule.Status) {
	isPaused := map[string]bool{}
	for i, status := range statuses {
		if status.State != schedule.StateOverdue {
			continue
		}
		if _, isKnown := isPaused[status.Process]; !isKnown {
			isPaused[status.Process] = isProcessPaused(ctx, f, status.Process)
		}
		if isPaused[status.Process] {
			statuses[i].State = schedule.StatePaused
		}
	}
}

// withFailures is addFailures for one schedule.
func withFailures(ctx context.Context, f *Feature, status schedule.Status) (schedule.Status, error) {
	statuses := []schedule.Status{status}
	err := addFailures(ctx, f, statuses)
	return statuses[0], err
}

// Unhealthy returns the schedules that are overdue or failing. It does not read the healthy
// run-time schedules. truncated means that there may be more.
func (f *Feature) Unhealthy(ctx context.Context) (found []schedule.Status, truncated bool, err error) {
	if f.StateConfig().State == nil {
		return nil, false, nil
	}
	if _, err := f.Stores.HostsState("schedules"); err != nil {
		return nil, false, err
	}
	f, _ = f.withOthers(ctx, f.isDeclared) // The next read reports an outage.
	page, err := list(ctx, f, schedule.Query{Source: schedule.SourceConfig})
	if err != nil {
		return nil, false, err
	}
	found = page.Schedules
	c, err := openCatalog(f)
	if err == nil {
		var names []string
		names, truncated, err = c.suspects(ctx)
		if err == nil {
			found, err = c.appendStatuses(ctx, f, found, names)
		}
	}
	if err == nil {
		err = addFailures(ctx, f, found)
	}
	if errors.Is(err, errors.ErrUnsupported) { // run-time schedules are turned off
		err = nil
	}
	return slices.DeleteFunc(found, func(status schedule.Status) bool {
		return status.State != schedule.StateOverdue && status.State != schedule.StateFailing
	}), truncated, err
}

// suspects returns the names of the schedules that are late or have failed recently, sorted.
func (c catalog) suspects(ctx context.Context) (names []string, truncated bool, err error) {
	room := func() int { return maxUnhealthy - len(names) }
	late, err := c.store.poll(ctx, -missedAfter)
	if err != nil {
		return nil, false, err
	}
	for i := 0; late != nil && i < len(late.shards) && room() > 0; i++ {
		overdue, err := c.store.overdue(ctx, late.shards[i].name, missedAfter, room())
		if err != nil {
			return nil, false, err
		}
		names = append(names, overdue...)
	}
	for _, list := range []failureList{deadJobs, failedTicks} {
		failed, err := c.failures.latestFailures(ctx, list, room())
		if err != nil {
			return nil, false, err
		}
		names = append(names, failed...)
	}
	truncated = room() == 0
	slices.Sort(names)
	return slices.Compact(names), truncated, nil
}
