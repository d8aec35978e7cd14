// Package schedule publishes the ticks of schedules, and lists, changes and runs them on request.
//
// There is no leader. For a schedule of the config, every host wakes at each tick, and the first
// to get the schedule's lease publishes whatever lies between the stored position and now.
// Run-time schedules are in a catalog in the state store, from which hosts lease the due ones in
// batches.
package schedule

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// settings is the part of the config whose change restarts the feature.
type settings struct {
	schedules []schedule.Schedule
	hasState  bool
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
	}
	Stores interface {
		HostsState(feature string) (*state.Store, error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		State() (*state.Store, error)
		WasEmpty(tableName string) (age time.Duration, wasEmpty bool)
		WatchState(key string) host.StateWatch
		Writer() *writer.Writer
	}
	Publishers interface {
		CheckJob(*config.Process, core.Outgoing) error
		Interceptor
		Forward(ctx context.Context, process string, jobs []core.Outgoing) []error
		Publish(ctx context.Context, process string, jobs []core.Outgoing) []error
	}
	Manifests interface {
		Schedules(context.Context) ([]schedule.Schedule, error)
	}
	Runner interface{ Host() *host.Host }
	Fleet  interface {
		IsPaused(ctx context.Context, process string) bool
	}
}

// Feature runs, lists and changes schedules.
type Feature struct {
	Deps
	changed     chan struct{} // wakes the poller after a change through this program
	failedTicks *failureWriter
	*catalogState
	// others are the schedules that a view has from other programs; see withOthers.
	others []schedule.Schedule
}

type catalogState struct {
	mu    sync.Mutex
	store *state.Store // nil until the first use
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps, changed: make(chan struct{}, 1), catalogState: new(catalogState)}
	f.failedTicks = newFailureWriter(f, failedTicks)
	return f
}

// Attachment runs the schedules of the config and of the state store on a host.
func (f *Feature) Attachment() host.Attachment {
	attachment := host.FollowConfig(f.Settings, "schedules",
		func(cfg *config.Config) settings { return settings{cfg.Schedules, cfg.State != nil} },
		func(ctx context.Context, current settings) error { return runAll(ctx, f, current.schedules) })
	jobs := newFailureWriter(f, deadJobs)
	attachment.Extend = func(*config.Process) core.Extension {
		if cfg := f.StateConfig().State; cfg == nil || cfg.NoFleet {
			return core.Extension{}
		}
		return core.Extension{Listener: jobs.listen}
	}
	gauges := &metrics{feature: f}
	attachment.Metrics = gauges.read
	attachment.Stalls = f.stalls
	attachment.Changes = f.answerChange
	return attachment
}

func runAll(ctx context.Context, f *Feature, schedules []schedule.Schedule) error {
	var loops []func(context.Context)
	c, catalogErr := openCatalog(f)
	store, storeErr := f.Stores.State()
	var pauses *processPauses
	if storeErr == nil {
		pauses = &processPauses{feature: f, store: storeOn(store.Quiet()), seenAt: map[string]time.Time{}}
	}
	for _, entry := range schedules {
		table, err := entry.Timetable()
		err = errors.Join(storeErr, err)
		if err != nil {
			return err
		}
		r := &runner{
			timeline: timeline{schedule: entry, table: table}, name: storedNameOf(f, entry), store: storeOn(store), log: f.Logger().With("schedule", entry.Name), failures: f.failedTicks,
			drops: c.failures, pauses: pauses,
			publish: func(ctx context.Context, jobs []core.Outgoing) []error {
				return f.Publishers.Publish(ctx, entry.Process, jobs)
			},
		}
		loops = append(loops, r.run)
	}
	if catalogErr == nil {
		loops = append(loops, newPoller(f, c, pauses).run)
	} else if !noCatalog(catalogErr) {
		return catalogErr
	}
	var group sync.WaitGroup
	for _, loop := range loops {
		group.Go(func() { loop(ctx) })
	}
	group.Wait()
	return nil
}

// openCatalog does not contact the server. The catalog has its own health, so its errors never delay a job.
func openCatalog(f *Feature) (catalog, error) {
	store, err := f.Stores.HostsState("schedules")
	if err != nil {
		return catalog{}, err
	}
	if f.StateConfig().State.NoFleet {
		return catalog{}, host.Errorf(errors.ErrUnsupported, "run-time schedules are turned off by state.fleet: false or consumer.WithoutFleet")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.store == nil {
		f.store = store.Separate("schedules")
	}
	return catalog{store: storeOn(f.store), positions: storeOn(f.store), failures: storeOn(store.Quiet()), changed: f.changed}, nil
}

// noCatalog reports whether an error of openCatalog means that this program has no run-time schedules.
func noCatalog(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded)
}

// configured looks up a schedule of the config, or of a view.
func configured(f *Feature, name string) (schedule.Schedule, bool) {
	for _, entry := range slices.Concat(f.Config().Schedules, f.others) {
		if entry.Name == name {
			return entry, true
		}
	}
	return schedule.Schedule{}, false
}
