// Package tracking attaches a Tracker to a host.
package tracking

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// Feature implements the tracking section of a config.
func Feature(s *host.Service) (host.Attachment, error) {
	startup := s.StartupConfig()
	cfg := startup.Tracking
	a := host.Attachment{Name: "tracking"}
	if cfg == nil {
		return a, nil
	}
	var tracker *track.Tracker
	a.Diagnose = func(ctx context.Context, c *host.Checkup) {
		s.DiagnoseStore(ctx, c, host.StoreCheck{
			Name: "tracking", Config: startup, Transport: cfg.Transport, Check: tracker.Check,
			Outage: "jobs wait, unless tracking.on_outage is run", Loss: "records are missing and cancelled jobs run",
		})
		diagnoseIndexes(ctx, s, c)
		diagnoseRetention(ctx, tracker, c)
	}
	store, closeStore, err := openStore(s, cfg)
	if errors.Is(err, host.ErrEmbedded) { // ops.JobsOf explains this
		return a, nil
	}
	if err != nil {
		return a, fmt.Errorf("open the tracking store: %w", err)
	}
	options := cfg.Options
	options.Logger = cmp.Or(options.Logger, s.Logger())
	program := &trackerHost{service: s, worked: map[string]bool{}}
	tracker = track.New(store, options).WithHost(program)
	a.Value = tracker
	a.Changes = changes{tracker: tracker}.answer
	a.Verify = tracker.Check
	reconcile.Join(s, readyRecords{service: s, tracker: tracker}.participant())
	a.Flush = func(ctx context.Context) { _ = tracker.FlushOutcomes(ctx) } // Close tries again, and its error is logged.
	unfinished := &trimmer{service: s, tracker: tracker, limit: cmp.Or(max(options.MaxComplete, 0), recordstore.DefaultMaxComplete)}
	a.Extend = func(p *config.Process) core.Extension {
		x := program.viewFor(tracker, p).Extension(p.Name)
		record := x.Publish
		x.Publish = func(next core.PublishFunc) core.PublishFunc { return unfinished.intercept(p.Name, record(next)) }
		return x
	}
	a.Metrics = s.WithHostLabel(func() []host.Metric { return metrics(tracker) })
	a.Close = func(ctx context.Context) error {
		unfinished.wait()
		return errors.Join(tracker.Close(ctx), closeStore())
	}
	return a, nil
}

// openStore returns ErrEmbedded for a store that lives inside another program.
func openStore(s *host.Service, cfg *config.Tracking) (store tracking.Store, closeStore func() error, err error) {
	keepOpen := func() error { return nil }
	switch {
	case cfg.Store != nil:
		return cfg.Store, keepOpen, nil
	case cfg.Transport == "" && s.Role() != host.RoleHost:
		return nil, nil, host.ErrEmbedded
	case cfg.Transport == "":
		return tracking.NewMemoryStore(), keepOpen, nil
	}
	server, err := s.StoreDriver(s.StartupConfig(), cfg.Transport)
	if err != nil {
		return nil, nil, err
	}
	database, ok := server.(host.SQLDriver)
	if ok {
		return tracking.NewPostgresStore(database), keepOpen, nil
	}
	client, release := state.RedisClientOf(server.(state.RedisDriver))
	return redisstore.New(client, cfg.Prefix), release, nil
}

// IsOn reports whether a program keeps its records on a transport, with the default prefix.
func IsOn(s *host.Service, transport string) bool {
	tracker, isTracked := host.Lookup[*track.Tracker](s)
	store, closeStore, err := openStore(s, &config.Tracking{Transport: transport, Prefix: config.DefaultTrackingPrefix})
	if err != nil {
		return false
	}
	defer func() { _ = closeStore() }() // It has not been used.
	return isTracked && tracker.Uses(store)
}

func metrics(tracker *track.Tracker) []host.Metric {
	up := host.Metric{Name: "consumer_tracking_up", Help: "Whether the latest calls to the tracking store succeeded in time."}
	dropped := host.Metric{Name: "consumer_tracking_dropped_total", Help: "Tracking updates dropped because the write buffer or the store was full.", IsCounter: true}
	return []host.Metric{up.IsTrue(tracker.Healthy()), dropped.Is(float64(tracker.Dropped()))}
}
