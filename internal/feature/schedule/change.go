package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// Create adds a run-time schedule, which starts with its next tick.
func (f *Feature) Create(ctx context.Context, entry schedule.Schedule) (schedule.Status, error) {
	return put(ctx, f, entry, func(entry schedule.Schedule, _ *record) (schedule.Schedule, error) {
		return entry, host.Errorf(schedule.ErrExists, "schedule %q exists already", entry.Name)
	})
}

// Save creates or replaces a run-time schedule. One that is paused stays paused, and one of another service is not replaced.
func (f *Feature) Save(ctx context.Context, entry schedule.Schedule) (schedule.Status, error) {
	return put(ctx, f, entry, func(entry schedule.Schedule, _ *record) (schedule.Schedule, error) { return entry, nil })
}

// SaveKeepingAttempts is Save for a caller that can neither see nor set a schedule's attempt limit.
func (f *Feature) SaveKeepingAttempts(ctx context.Context, entry schedule.Schedule) (schedule.Status, error) {
	return put(ctx, f, entry, func(entry schedule.Schedule, old *record) (schedule.Schedule, error) {
		entry.MaxAttempts = old.MaxAttempts
		return entry, nil
	})
}

// replaceFunc returns what takes the place of a stored schedule with the same name.
type replaceFunc func(entry schedule.Schedule, old *record) (schedule.Schedule, error)

func put(ctx context.Context, f *Feature, entry schedule.Schedule, replace replaceFunc) (status schedule.Status, err error) {
	err = intercept(ctx, f, entry, func(ctx context.Context, entry schedule.Schedule) (err error) {
		status, err = define(ctx, f, entry.Name, func(old *record) (schedule.Schedule, error) {
			if old == nil {
				return entry, nil
			}
			if old.isOfAnotherService(f, entry) {
				return entry, host.Errorf(schedule.ErrExists, "schedule %q exists for a queue that this program does not declare: choose another name, or delete that schedule first", entry.Name)
			}
			return replace(entry, old)
		})
		return err
	})
	return status, err
}

// Update changes fields of a run-time schedule, but not its name. It may call edit several times.
func (f *Feature) Update(ctx context.Context, name string, edit func(*schedule.Schedule)) (schedule.Status, error) {
	return orOthers(ctx, f, name, func(f *Feature) (schedule.Status, error) { return update(ctx, f, name, edit) })
}

func update(ctx context.Context, f *Feature, name string, edit func(*schedule.Schedule)) (schedule.Status, error) {
	return define(ctx, f, name, func(old *record) (schedule.Schedule, error) {
		if old == nil || !old.isServed(ctx, f) {
			return schedule.Schedule{}, unknown(f, name)
		}
		entry := old.schedule()
		edit(&entry)
		entry.Name = name
		return interceptEdit(ctx, f, old, entry)
	})
}

// define stores the schedule that build makes of the stored one, which may be nil.
func define(ctx context.Context, f *Feature, name string, build func(old *record) (schedule.Schedule, error)) (status schedule.Status, err error) {
	if _, ok := configured(f, name); ok {
		return status, inConfig(name)
	}
	c, err := openCatalog(f)
	if err != nil {
		return status, err
	}
	err = c.modify(ctx, name, func(old *record, now time.Time) error {
		entry, err := build(old)
		if err != nil {
			return err
		}
		r, err := check(f, entry)
		if err != nil {
			return err
		}
		if old != nil {
			r.Paused = old.Paused
			r.position = old.position
			r.lastRun = old.lastRun
		} else if err := checkOtherConfigs(ctx, c, &r, now); err != nil {
			return err
		}
		if old == nil || old.timing != r.timing {
			r.position = now.UnixMilli()
		}
		status = r.status(f, now)
		return c.save(ctx, old, &r)
	})
	if err != nil {
		return schedule.Status{}, err
	}
	status, _ = withFailures(ctx, f, status) // the change is stored, so this error must not fail it
	return status, nil
}

// check returns the record of a schedule whose jobs its process would accept.
func check(f *Feature, entry schedule.Schedule) (record, error) {
	invalid := func(err error) (record, error) {
		return record{}, host.Errorf(host.ErrInvalid, "schedule %q is invalid: %w", entry.Name, err)
	}
	if err := entry.Validate(); err != nil {
		return invalid(err)
	}
	if entry.Name == "." || entry.Name == ".." {
		return invalid(errors.New("the name must be usable as a URL path segment"))
	}
	process, err := f.Destination(entry.Process)
	if err != nil {
		return record{}, err
	}
	r, recordErr := newRecord(entry)
	job, err := timeline{schedule: entry}.tickJob(time.Now())
	err = cmp.Or(recordErr, err)
	if err != nil {
		return invalid(err)
	}
	if !utf8.Valid(job.Append(nil)) {
		return invalid(errors.New("the payload or meta is not valid UTF-8"))
	}
	r.Shard = shardOf(f, process)
	return r, f.Publishers.CheckJob(process, core.Outgoing{Job: job})
}

// checkOtherConfigs refuses a name that a running host has for the same queue, in a config that this program lacks.
func checkOtherConfigs(ctx context.Context, c catalog, r *record, now time.Time) error {
	seen, err := c.positions.advance(ctx, nameInQueue(r.name, r.Shard.Queue).anyTimingKey(), 0)
	if err == nil && now.Sub(time.UnixMilli(seen.value)) < 3*heartbeatInterval {
		return host.Errorf(schedule.ErrInConfig, "a host has had schedule %q in its config within the last %s", r.name, 3*heartbeatInterval)
	}
	return err
}

// SetPaused pauses or resumes a schedule on all hosts. Ticks during a pause are never published.
func (f *Feature) SetPaused(ctx context.Context, name string, paused bool) (schedule.Status, error) {
	return orOthers(ctx, f, name, func(f *Feature) (schedule.Status, error) { return setPaused(ctx, f, name, paused) })
}

func setPaused(ctx context.Context, f *Feature, name string, paused bool) (status schedule.Status, err error) {
	if entry, ok := configured(f, name); ok {
		return setConfigPaused(ctx, f, entry, paused)
	}
	err = withStored(ctx, f, name, func(c catalog, old *record, now time.Time) error {
		r := *old
		if old.Paused == paused {
			status = r.status(f, now)
			return nil
		}
		r.Paused = paused
		r.position = now.UnixMilli()
		r.failure = ""
		status = r.status(f, now)
		return c.save(ctx, old, &r)
	})
	if err != nil {
		return schedule.Status{}, err
	}
	status, _ = withFailures(ctx, f, status) // the change is stored, so this error must not fail it
	return status, nil
}

func setConfigPaused(ctx context.Context, f *Feature, entry schedule.Schedule, paused bool) (schedule.Status, error) {
	store, err := f.Stores.HostsState("schedules")
	if err != nil {
		return schedule.Status{}, err
	}
	action := endPause
	if paused {
		action = setPause
	}
	names := []storedName{storedNameOf(f, entry)}
	if !paused {
		names = append(names, bareName(entry)) // The schedule must not inherit a pause afterwards.
	}
	for _, name := range names {
		if _, _, err := storeOn(store).pause(ctx, string(name), action); err != nil {
			return schedule.Status{}, err
		}
	}
	return f.Get(ctx, entry.Name)
}

// Delete removes a run-time schedule, also one that the config shadows. Published jobs stay.
func (f *Feature) Delete(ctx context.Context, name string) error {
	_, err := orOthers(ctx, f, name, func(f *Feature) (struct{}, error) { return struct{}{}, remove(ctx, f, name) })
	return err
}

func remove(ctx context.Context, f *Feature, name string) error {
	err := withStored(ctx, f, name, func(c catalog, old *record, _ time.Time) error {
		if err := c.delete(ctx, old); err != nil {
			return err
		}
		if _, shadowed := configured(f, name); !shadowed {
			_ = c.failures.noteFailures(ctx, deadJobs, []failure{{name: name}}) // the entry expires if this fails
			_ = c.failures.noteFailures(ctx, droppedTicks, []failure{{name: name}})
		}
		return nil
	})
	if _, ok := configured(f, name); ok && errors.Is(err, schedule.ErrUnknown) {
		return inConfig(name)
	}
	return err
}

// Run publishes a schedule's job now, with a new id, even if it is paused. The ticks are not affected.
func (f *Feature) Run(ctx context.Context, name string) (jobID string, err error) {
	return orOthers(ctx, f, name, func(f *Feature) (string, error) { return runNow(ctx, f, name) })
}

func runNow(ctx context.Context, f *Feature, name string) (jobID string, err error) {
	entry, ok := configured(f, name)
	publish := f.Publishers.Forward // A stored job has passed the middleware.
	switch {
	case ok && len(f.others) == 0:
		publish = f.Publishers.Publish
	case ok && entry.Payload == nil:
		return "", host.Errorf(host.ErrInvalid, "only its worker can run schedule %q, whose job is not stored: "+
			"that is over %d bytes, or refused by the publish middleware, or the worker is of an earlier release", name, MaxSize)
	case !ok:
		err = withStored(ctx, f, name, func(_ catalog, r *record, _ time.Time) error {
			entry = r.schedule()
			entry.Process, ok = r.Shard.reachable(f)
			if !ok && r.damage == nil {
				return host.Errorf(host.ErrUnknownProcess, "schedule %q is for %s, which this program cannot publish to", name, r.Process)
			}
			return r.damage
		})
	}
	if err != nil {
		return "", err
	}
	job, err := entry.Job(time.Now())
	if err != nil {
		return "", err
	}
	job.ID = jobid.New()
	return job.ID, errors.Join(publish(ctx, entry.Process, []core.Outgoing{{Job: job}})...)
}

// withStored is catalog.modify for a schedule that must exist.
func withStored(ctx context.Context, f *Feature, name string, use func(catalog, *record, time.Time) error) error {
	c, err := openCatalog(f)
	if noCatalog(err) {
		return fmt.Errorf("%w (%s)", unknown(f, name), err.Error())
	} else if err != nil {
		return err
	}
	return c.modify(ctx, name, func(old *record, now time.Time) error {
		if old == nil || !old.isServed(ctx, f) {
			return unknown(f, name)
		}
		return use(c, old, now)
	})
}

func unknown(f *Feature, name string) error {
	var names []string
	for _, entry := range f.Config().Schedules {
		names = append(names, entry.Name)
	}
	if len(names) == 0 {
		return fmt.Errorf("%w %q", schedule.ErrUnknown, name)
	}
	return fmt.Errorf("%w %q: the config has %s", schedule.ErrUnknown, name, strings.Join(names, ", "))
}

func inConfig(name string) error {
	return host.Errorf(schedule.ErrInConfig, "schedule %q is defined in the config or the code: pause it, or change it there", name)
}
