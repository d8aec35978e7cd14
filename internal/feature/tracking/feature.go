// Package tracking attaches a Tracker to a host.
package tracking

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
	}
	Stores interface {
		DiagnoseStore(context.Context, *host.Checkup, host.StoreCheck)
		FleetStore() (store *state.Store, shared bool, err error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		RecordStore(transport, prefix string) (store tracking.Store, release func() error, err error)
		State() (*state.Store, error)
		StoreDB(cfg *config.Config, transport string) pgsql.DB
		WriteErrors() *writeerr.Journal
	}
	Publishers interface {
		ForwardAlone(ctx context.Context, name string, jobs []core.Outgoing) []error
	}
	Queues interface {
		Address(*config.Process) address.Address
		Broadcaster(*config.Process) brokerops.Broadcaster
		InspectQueue(context.Context, *config.Process) (core.QueueStats, error)
		WithPrevious(ctx context.Context, name string) ([]*config.Process, error)
		Subscribers(name string) []string
	}
	Runner   interface{ Host() *host.Host }
	Features interface {
		Change(context.Context, host.Change, func(*host.Path) error) error
	}
	Fleet interface {
		ReadWorkers(context.Context) (workers []fleet.Worker, seesAll bool)
	}
	Reconciler interface {
		Join(reconcile.Participant) *reconcile.Reconciler
	}
}

// Feature implements the tracking section of a config.
type Feature struct {
	Deps
	// Tracker is nil if tracking is off, or if its store is in the memory of another program.
	Tracker    *track.Tracker
	program    *trackerHost
	closeStore func() error
	workers    *workerCheck
}

// New opens the store without waiting for its server.
func New(deps Deps) (*Feature, error) {
	f := &Feature{Deps: deps}
	cfg := f.StartupConfig().Tracking
	if cfg == nil {
		return f, nil
	}
	store, closeStore, err := f.openStore(cfg)
	if errors.Is(err, host.ErrEmbedded) { // ops.JobsOf explains this
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open the tracking store: %w", err)
	}
	options := cfg.Options
	options.Logger = cmp.Or(options.Logger, f.Logger())
	f.program = &trackerHost{feature: f, worked: map[string]bool{}}
	f.Tracker = track.New(store, options, f.program)
	f.closeStore = closeStore
	f.workers = &workerCheck{feature: f, tracker: f.Tracker}
	f.Stores.WriteErrors().Watch(f.Tracker, "tracking")
	return f, nil
}

// Attachment records the jobs of every process.
func (f *Feature) Attachment() host.Attachment {
	startup, tracker := f.StartupConfig(), f.Tracker
	cfg := startup.Tracking
	a := host.Attachment{Name: "tracking"}
	if cfg == nil {
		return a
	}
	a.Diagnose = func(ctx context.Context, c *host.Checkup) {
		f.Stores.DiagnoseStore(ctx, c, host.StoreCheck{
			Name: "tracking", Config: startup, Transport: cfg.Transport, Check: tracker.Check,
			Outage: "jobs wait, unless tracking.on_outage is run", Loss: "records are missing and cancelled jobs run",
		})
		f.diagnoseIndexes(ctx, c)
		diagnoseRetention(ctx, tracker, c)
	}
	if tracker == nil {
		return a
	}
	a.Jobs.Reconcile = func(ctx context.Context, process string, stats *core.QueueStats) *int64 {
		if !tracker.Healthy() {
			return nil
		}
		retrying, err := tracker.Reconcile(ctx, process, stats)
		if err != nil {
			return nil
		}
		return &retrying
	}
	a.Changes = changes{tracker: tracker}.answer
	a.Verify = tracker.Check
	f.Reconciler.Join(readyRecords{feature: f, tracker: tracker}.participant())
	a.Flush = func(ctx context.Context) { _ = tracker.Recorder.FlushOutcomes(ctx) } // Finish tries again, and its error is logged.
	unfinished := &trimmer{feature: f, tracker: tracker, limit: cmp.Or(max(cfg.Options.MaxComplete, 0), recordstore.DefaultMaxComplete)}
	a.Extend = func(p *config.Process) core.Extension {
		x := tracker.Recorder.ExtensionAt(p.Name, f.program.placeOf(p))
		record := x.Publish
		x.Publish = func(next core.PublishFunc) core.PublishFunc { return unfinished.intercept(p.Name, record(next)) }
		return x
	}
	a.Metrics = func() []host.Metric { return metrics(tracker) }
	a.Start = func(context.Context) (stop func()) { return tracker.KeepRunning() }
	release := func() {}
	if f.Role() == host.RoleClient { // It may be the only program that maintains the records, and its owner closes it.
		release = tracker.KeepRunning()
	}
	a.Finish = func(ctx context.Context) error {
		release()
		unfinished.wait()
		return tracker.Drain(ctx)
	}
	a.Close = func() {
		tracker.Close()
		_ = f.closeStore() // Nothing is left to write.
	}
	return a
}

// openStore returns ErrEmbedded for a store that lives inside another program.
func (f *Feature) openStore(cfg *config.Tracking) (store tracking.Store, closeStore func() error, err error) {
	keepOpen := func() error { return nil }
	switch {
	case cfg.Store != nil:
		return cfg.Store, keepOpen, nil
	case cfg.Transport == "" && f.Role() != host.RoleHost:
		return nil, nil, host.ErrEmbedded
	case cfg.Transport == "":
		return tracking.NewMemoryStore(), keepOpen, nil
	}
	return f.Stores.RecordStore(cfg.Transport, cfg.Prefix)
}

// IsOn reports whether a program keeps its records on a transport, with the default prefix.
func (f *Feature) IsOn(transport string) bool {
	store, closeStore, err := f.openStore(&config.Tracking{Transport: transport, Prefix: config.DefaultTrackingPrefix})
	if err != nil {
		return false
	}
	defer func() { _ = closeStore() }() // It has not been used.
	return f.Tracker != nil && f.Tracker.Uses(store)
}

func metrics(tracker *track.Tracker) []host.Metric {
	up := host.Metric{Name: "consumer_tracking_up", Help: "Whether the latest calls to the tracking store succeeded in time."}
	dropped := host.Metric{Name: "consumer_tracking_dropped_total", Help: "Tracking updates dropped because the write buffer or the store was full.", IsCounter: true}
	return []host.Metric{up.IsTrue(tracker.Healthy()), dropped.Is(float64(tracker.Dropped()))}
}
