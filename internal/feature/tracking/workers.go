package tracking

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// A cancellation is a marker in the tracking store, so it stops only the workers that read that store. Hosts therefore
// report theirs to the state store, also if they have none. A worker that has no state store, or another one, shows only
// at the broker.

const (
	// reportInterval is long, because a report only keeps a program from asking the broker.
	reportInterval = 5 * time.Minute
	reportLifetime = 2 * reportInterval
	// reportDelay is the time that a host gets for its first report, once it reads its queues.
	reportDelay = time.Second
	// verdictLifetime is how long workers that have passed the check are not checked again.
	verdictLifetime = 10 * time.Second
)

var workersTopic = state.Topic{Kind: "tracking", Name: "workers"}

// workerReport is shared by the hosts that have the same settings.
type workerReport struct {
	Queues []address.Address `json:"queues"`
	// Store is the result of Tracker.StoreName, or empty without tracking.
	Store string `json:"store"`
}

// WorkersAttachment follows Attachment. It is on wherever there is a state store.
func (f *Feature) WorkersAttachment() host.Attachment {
	loadedAt := func(cfg *config.Config) time.Time { return cfg.Snapshot().LoadedAt }
	return host.FollowConfig(f.Settings, "tracking workers", loadedAt, func(ctx context.Context, _ time.Time) error {
		f.reportWorkers(ctx, f.Tracker)
		return nil
	})
}

// sharedState returns nil unless the state store is on a server.
func (f *Feature) sharedState() *state.Store {
	settings := f.StateConfig().State
	if settings == nil || settings.Transport == "" {
		return nil
	}
	store, err := f.Stores.State()
	if err != nil {
		return nil
	}
	return store.Quiet()
}

// reportWorkers runs until ctx ends. tracker is nil without tracking.
func (f *Feature) reportWorkers(ctx context.Context, tracker *track.Tracker) {
	store := f.sharedState()
	if store == nil {
		return
	}
	var report workerReport
	if tracker != nil {
		report.Store = tracker.StoreName()
	}
	for _, running := range f.Runner.Host().Manager().Status() {
		if p := f.Config().Process(running.Name); p != nil {
			report.Queues = append(report.Queues, f.Queues.Address(p))
		}
	}
	sum := sha256.Sum256(fmt.Append(nil, report))
	f.Stores.Poll(ctx, 0, nil, func() time.Duration {
		if store.WriteReport(ctx, workersTopic, hex.EncodeToString(sum[:12]), reportLifetime, report) != nil {
			return reportDelay
		}
		return reportInterval
	})
}

// workerCheck finds the processes whose workers would not see a cancellation.
type workerCheck struct {
	feature *Feature
	tracker *track.Tracker
	// passedAt has the time of each process's latest good result.
	passedAt sync.Map
}

// CheckWorkers returns an error that wraps tracking.ErrDisabled if a process has workers, and none reads the tracking
// store of s. A server that does not answer is no evidence of that.
func (f *Feature) CheckWorkers(ctx context.Context, process string) error {
	p, _ := f.Process(process) // A process of another config cannot be checked.
	if f.workers == nil || p == nil {
		return nil
	}
	return f.workers.check(ctx, p)
}

func (c *workerCheck) check(ctx context.Context, p *config.Process) error {
	passedAt, hasPassed := c.passedAt.Load(p.Name)
	if hasPassed && time.Since(passedAt.(time.Time)) < verdictLifetime {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, 3*reportDelay)
	defer cancel()
	if c.areBlind(limited, p) {
		return host.Errorf(tracking.ErrDisabled, "the workers of %s do not use this program's tracking store (%s), so they would run the job all the same: "+
			"give them the same state and tracking, or in Go the same WithState and WithTracking, and no WithoutStores", p.Name, c.tracker.StoreName())
	}
	c.passedAt.Store(p.Name, time.Now())
	return nil
}

func (c *workerCheck) areBlind(ctx context.Context, p *config.Process) bool {
	store := c.feature.sharedState()
	if store == nil {
		return false
	}
	stores, err := reportedStores(ctx, store, c.feature.Queues.Address(p))
	if err == nil && len(stores) == 0 {
		if !c.hasWorkers(ctx, p) || c.mayHaveRecorded(ctx, p) || !wait.Sleep(ctx, reportDelay) {
			return false
		}
		stores, err = reportedStores(ctx, store, c.feature.Queues.Address(p))
	}
	return err == nil && !slices.Contains(stores, c.tracker.StoreName())
}

// reportedStores returns the tracking stores of the hosts that read a queue.
func reportedStores(ctx context.Context, store *state.Store, queue address.Address) (stores []string, _ error) {
	reports, err := state.ReadReports[workerReport](ctx, store, workersTopic)
	for _, r := range reports {
		if slices.ContainsFunc(r.Value.Queues, queue.SameQueue) {
			stores = append(stores, r.Value.Store)
		}
	}
	return stores, err
}

func (c *workerCheck) hasWorkers(ctx context.Context, p *config.Process) bool {
	driver, _ := c.feature.Connections.CurrentDriver(p.Transport) // The code that needs the driver reports the error.
	finder, canFind := driver.(address.WorkerFinder)
	if !canFind {
		return false
	}
	found, err := finder.HasWorkers(ctx, c.feature.Binding(p))
	return found && err == nil
}

// mayHaveRecorded finds the workers that share the tracking store, but not the state store.
func (c *workerCheck) mayHaveRecorded(ctx context.Context, p *config.Process) bool {
	counts, err := c.tracker.Queries.Counts(ctx, p.Name, "")
	return err != nil || counts[tracking.StateActive]+counts[tracking.StateFailed]+counts[tracking.StateComplete]+counts[tracking.StateDead] > 0
}
