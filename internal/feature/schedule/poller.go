package schedule

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	pollInterval = time.Second
	// Nobody else writes to a memory store, so its poller waits for the next due time or a change.
	// It wakes meanwhile only to notice that the wall clock has moved.
	memoryHorizon  = 200 * 365 * 24 * time.Hour
	memoryMaxSleep = time.Minute
)

// poller finds the shards that have due schedules, and runs one dispatcher for each at a time.
type poller struct {
	feature  *Feature
	catalog  catalog
	pauses   *processPauses
	inMemory bool

	// Only the goroutine of run uses these.
	// dispatchers has the dispatcher of each shard.
	dispatchers map[string]*dispatcher
	// stalled has the shards that were stalled at the latest poll.
	stalled map[string]bool
	// watch follows the key that exists while there are schedules.
	watch host.StateWatch
	// empty is set if the latest poll found no schedule.
	empty bool
	// outage describes the latest poll that failed.
	outage  failure
	running sync.WaitGroup
}

func newPoller(f *Feature, c catalog, pauses *processPauses) *poller {
	return &poller{
		feature: f, catalog: c, pauses: pauses, inMemory: f.StateConfig().State.Transport == "",
		dispatchers: map[string]*dispatcher{},
	}
}

func (p *poller) run(ctx context.Context) {
	defer p.running.Wait()
	p.watch = p.feature.Stores.WatchState(catalogKey)
	defer p.watch.Close()
	var dueAt time.Time
	p.feature.Stores.Poll(ctx, 0, p.catalog.changed, func() time.Duration {
		if time.Now().Before(dueAt) { // A change has woken it, and the server's report may still be on its way.
			p.empty = false
		}
		sleep := p.poll(ctx)
		dueAt = time.Now().Add(sleep)
		return sleep
	})
}

// poll starts the dispatchers of due shards. It returns the time until the next poll.
func (p *poller) poll(ctx context.Context) (sleep time.Duration) {
	horizon, sleep := pollInterval, pollInterval
	if p.inMemory {
		horizon, sleep = memoryHorizon, memoryMaxSleep
	}
	if p.watch.Unchanged(ctx) && p.empty {
		return sleep
	}
	age, wasEmpty := p.feature.Stores.WasEmpty(catalogRows.Name())
	if wasEmpty && p.empty {
		return sleep - age
	}
	due, err := p.catalog.store.poll(ctx, horizon)
	p.empty = due == nil && err == nil
	switch {
	case err != nil: // the store logs its outage once
		p.outage = failure{cause: err.Error(), at: time.Now()}
		return pollInterval
	case due == nil && p.inMemory:
		return host.UntilWoken
	case due == nil:
		return sleep
	case due.clockBack > clockTolerance:
		p.feature.Logger().Warn("schedule.clock_jumped", "back", due.clockBack.Round(time.Second).String(),
			"detail", "the state store's clock has gone back; run-time schedules continue from now")
		_ = p.catalog.rewind(ctx) // the next poll repeats it
		return busyDelay
	}
	stalled := map[string]bool{}
	for _, next := range due.shards {
		l, err := parseShard(next.name)
		if err != nil {
			continue
		}
		process, served := l.declared(p.feature)
		switch {
		case !served && next.wait < -stalledAfter:
			stalled[next.name] = true
			if !p.stalled[next.name] && !isProcessPaused(ctx, p.feature, l.name()) {
				p.feature.Logger().Warn("schedule.stalled", "process", l.name(), "fix", l.stall().Fix())
			}
		case served && next.wait > 0:
			sleep = min(sleep, next.wait)
		case served:
			p.start(ctx, next.name, process)
		}
	}
	p.stalled = stalled
	return sleep
}

func (p *poller) start(ctx context.Context, shard, process string) {
	d, known := p.dispatchers[shard]
	if known && d.isRunning.Load() {
		return
	}
	if !known {
		d = &dispatcher{catalog: p.catalog, shard: shard, failures: p.feature.failedTicks, shadowed: func(name string) bool {
			_, ok := configured(p.feature, name)
			return ok
		}}
	}
	d.outage = p.outage
	d.log = p.feature.Logger().With("process", process)
	d.checkPause = func(ctx context.Context) (time.Time, error) { return p.pauses.check(ctx, process) }
	d.publish = func(ctx context.Context, jobs []core.Outgoing) []error {
		return p.feature.Publishers.Forward(ctx, process, jobs)
	}
	p.dispatchers[shard] = d
	d.isRunning.Store(true)
	p.running.Go(func() {
		d.drain(ctx)
		d.isRunning.Store(false)
		notify.Wake(p.catalog.changed)
	})
}
