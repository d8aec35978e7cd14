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
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes/schedule"
)

// feature is the part of a Service that its operations and its poller share.
type feature struct {
	changed     chan struct{} // wakes the poller after a change through this Service
	failedTicks *failureWriter

	mu    sync.Mutex
	store *state.Store // nil until the first use
}

// settings is the part of the config whose change restarts the feature.
type settings struct {
	schedules []schedule.Schedule
	hasState  bool
}

// Feature runs the schedules of the config and of the state store on a host.
func Feature(s *host.Service) (host.Attachment, error) {
	attachment := host.FollowConfig(s, "schedules",
		func(cfg *config.Config) settings { return settings{cfg.Schedules, cfg.State != nil} },
		func(ctx context.Context, current settings) error { return runAll(ctx, s, current.schedules) })
	ticks, jobs := newFailureWriter(s, failedTicks), newFailureWriter(s, deadJobs)
	attachment.Value = &feature{changed: make(chan struct{}, 1), failedTicks: ticks}
	attachment.Extend = func(*config.Process) core.Extension {
		if cfg := s.StateConfig().State; cfg == nil || cfg.NoFleet {
			return core.Extension{}
		}
		return core.Extension{Listener: jobs.listen}
	}
	gauges := &metrics{service: s}
	attachment.Metrics = s.WithHostLabel(gauges.read)
	attachment.Stalls = func(ctx context.Context) []host.Stall { return stalls(ctx, s) }
	attachment.Changes = changes{s}.answer
	return attachment, nil
}

// failedTicksOf returns nil if the Service lacks the feature.
func failedTicksOf(s *host.Service) *failureWriter {
	if f, ok := host.Lookup[*feature](s); ok {
		return f.failedTicks
	}
	return nil
}

func runAll(ctx context.Context, s *host.Service, schedules []schedule.Schedule) error {
	var loops []func(context.Context)
	c, catalogErr := openCatalog(s)
	store, storeErr := s.State()
	var pauses *processPauses
	if storeErr == nil {
		pauses = &processPauses{service: s, store: storeOn(store.Quiet()), seenAt: map[string]time.Time{}}
	}
	for _, entry := range schedules {
		table, err := entry.Timetable()
		err = errors.Join(storeErr, err)
		if err != nil {
			return err
		}
		r := &runner{
			timeline: timeline{schedule: entry, table: table}, name: storedNameOf(s, entry), store: storeOn(store), log: s.Logger().With("schedule", entry.Name), failures: failedTicksOf(s),
			drops: c.failures, pauses: pauses,
			publish: func(ctx context.Context, jobs []core.Outgoing) []error { return s.Publish(ctx, entry.Process, jobs) },
		}
		loops = append(loops, r.run)
	}
	if catalogErr == nil {
		loops = append(loops, newPoller(s, c, pauses).run)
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
func openCatalog(s *host.Service) (catalog, error) {
	store, err := s.HostsState("schedules")
	if err != nil {
		return catalog{}, err
	}
	f, attached := host.Lookup[*feature](s)
	if !attached || s.StateConfig().State.NoFleet {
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

// configured looks up a schedule of the config.
func configured(s *host.Service, name string) (schedule.Schedule, bool) {
	for _, entry := range s.Config().Schedules {
		if entry.Name == name {
			return entry, true
		}
	}
	return schedule.Schedule{}, false
}
