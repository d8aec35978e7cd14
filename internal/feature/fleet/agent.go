package fleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/processes"
)

const (
	pollInterval = 500 * time.Millisecond
	// startTimeout limits the first read of the overrides.
	startTimeout = 3 * time.Second
	leaveTimeout = time.Second
)

// agent connects one host to the fleet store.
type agent struct {
	feature   *Feature
	id, name  string
	started   time.Time
	reloaded  chan struct{} // capacity 1
	failing   atomic.Bool   // the latest poll failed
	stopping  atomic.Bool
	isHolding atomic.Bool // see hold
	blocks    blockWatches
	ignored   ignoredOptions
	suspect   atomic.Pointer[suspect]

	// beaten is the latest heartbeat, until the next poll has tidied the list of hosts.
	beaten atomic.Pointer[HostStatus]

	// polling is held during the calls of a poll. No heartbeat waits for it.
	polling                   sync.Mutex
	store                     store
	watch                     host.StateWatch // tells whether the overrides in store have changed
	heartbeats                *keeper.Renewal // nil unless hosts share store
	known                     instructions
	polledAt                  time.Time
	predecessorsForgotten     bool
	tidiedAt                  time.Time // see forgetReplaced
	followedAt, outageEndedAt time.Time // see forgetLeft

	// mu guards what a heartbeat is made of.
	mu       sync.Mutex
	reported []processes.ProcessStatus // the statuses in the latest heartbeat
	config   *config.Config            // the config that parts describes
	parts    map[string]string

	// startingSince has the processes that have not been ready yet.
	startingSince map[string]time.Time
	partsSince    time.Time
}

func newAgent(f *Feature) *agent {
	return &agent{feature: f, id: strings.ToLower(rand.Text()[:12]), name: f.Machine(), started: time.Now(), reloaded: make(chan struct{}, 1)}
}

// start returns once the overrides are applied, or the store has failed to supply them. The agent
// outlives hostCtx, because a host that drains is still alive.
func (a *agent) start(hostCtx context.Context) (stop func()) {
	calls, cancel := context.WithCancel(context.WithoutCancel(hostCtx))
	running, quit := context.WithCancel(calls)
	polled, done := make(chan struct{}), make(chan struct{})
	unwatch := context.AfterFunc(hostCtx, func() { a.stopping.Store(true) })
	if a.inBackground() {
		a.hold()
	}
	go func() {
		defer close(done)
		if a.inBackground() {
			a.poll(calls)
		}
		close(polled)
		a.run(calls, running)
		a.leave(calls)
	}()
	select {
	case <-polled:
	case <-hostCtx.Done():
	case <-time.After(startTimeout):
	}
	if a.isHolding.Load() {
		a.feature.Logger().Warn("fleet.overrides_unknown", "detail", "processes on RabbitMQ and Kafka stay paused until the state store says whether they are")
	}
	return func() {
		defer cancel()
		unwatch()
		quit()
		if a.failing.Load() {
			return
		}
		select {
		case <-done:
		case <-time.After(leaveTimeout): // the host will be listed as lost
		}
	}
}

// inBackground is false if the agent has nothing to do until an operator asks this host.
func (a *agent) inBackground() bool { return a.feature.Stores.InFleet() }

// run polls until running ends. The keeper writes the heartbeats.
func (a *agent) run(ctx, running context.Context) {
	known := a.feature.Config()
	a.feature.Stores.Poll(running, pollInterval, a.reloaded, func() time.Duration {
		cfg := a.feature.Config()
		if a.inBackground() || cfg != known { // A reload may have replaced the store.
			known = cfg
			a.poll(ctx)
		}
		a.follow(ctx)
		return pollInterval
	})
}

// poll applies the overrides if they have changed. After an error the last ones stay in force.
// The store logs its outages.
func (a *agent) poll(ctx context.Context) {
	a.polling.Lock()
	defer a.polling.Unlock()
	store, _, _ := a.feature.openStore() // store is nil after an error
	if store != a.store {                // this host's own overrides must not reach all hosts
		a.disconnect()
		a.store = store
		a.watch = a.feature.Stores.WatchState(overridesKey)
		a.apply(instructions{})
	}
	if store == nil {
		a.release()
		return
	}
	if a.watch.Unchanged(ctx) && !a.failing.Load() {
		return
	}
	revision, err := store.readRevision(ctx)
	if err == nil && revision != a.known.revision {
		err = a.synchronize(ctx)
	}
	wasFailing := a.failing.Swap(err != nil)
	if err != nil {
		return
	}
	a.release()
	a.polledAt = time.Now()
	if a.heartbeats == nil && a.inBackground() {
		a.heartbeats = store.Renewal(heartbeatInterval, func(ctx context.Context) error { return a.beat(ctx, store) })
		a.heartbeats.Start()
		a.heartbeats.Hurry()
	} else if a.heartbeats != nil && wasFailing {
		a.heartbeats.Hurry()
	}
}

// disconnect ends the use of the store. The caller holds polling.
func (a *agent) disconnect() {
	a.watch.Close()
	a.watch = host.StateWatch{}
	if a.heartbeats != nil {
		a.heartbeats.End()
		a.heartbeats = nil
	}
}

func (a *agent) synchronize(ctx context.Context) error {
	known := a.known.settings
	if time.Since(a.polledAt) > resetRetention { // the store may have forgotten a reset
		known = nil
	}
	current, restored, err := a.store.readInstructions(ctx, known)
	if err != nil {
		return err
	}
	if restored > 0 {
		a.feature.Logger().Warn("fleet.overrides_restored", "settings", restored, "detail", "the state store had lost them")
	}
	a.apply(current)
	return nil
}

func (a *agent) apply(next instructions) {
	if next.revision != a.known.revision {
		a.feature.Runner.Host().Instructed()
	}
	before := a.known.overrides
	a.known = next
	if maps.Equal(before, next.overrides) {
		return
	}
	manager := a.feature.Runner.Host().Manager()
	manager.SetOverrides(next.overrides)
	for _, s := range manager.Status() {
		if s.Override != before[s.Name] {
			a.feature.Logger().Info("fleet.override_applied", "process", s.Name, "paused", s.Override.Paused, "concurrency", s.Override.Concurrency)
		}
	}
}

// follow asks for a heartbeat if a process has changed its state, and tidies the list of hosts after one.
func (a *agent) follow(ctx context.Context) {
	a.polling.Lock()
	defer a.polling.Unlock()
	a.mu.Lock()
	isReported := slices.EqualFunc(a.observe(), a.reported, sameState) && a.config == a.feature.Config()
	a.mu.Unlock()
	if a.heartbeats == nil || a.failing.Load() {
		return
	}
	if !isReported {
		a.heartbeats.Hurry()
	}
	own := a.beaten.Swap(nil)
	if own != nil {
		a.forgetPredecessors(ctx, *own)
		a.forgetLeft(ctx)
		a.forgetReplaced(ctx)
	}
}

// beat writes a heartbeat. It does so even while polls fail, because blocked writes may have taken their connections.
func (a *agent) beat(ctx context.Context, to store) error {
	a.mu.Lock()
	a.reported = a.observe()
	beat := a.describe(a.reported)
	a.mu.Unlock()
	err := to.writeHeartbeat(ctx, beat)
	if err == nil {
		a.beaten.Store(&beat.HostStatus)
	}
	return err
}

// observe returns the statuses of the processes, and samples their slots. The caller holds mu.
func (a *agent) observe() []processes.ProcessStatus {
	statuses := a.feature.Runner.Host().Manager().Status()
	now := time.Now()
	starting := map[string]time.Time{}
	for _, s := range statuses {
		a.blocks.of(s.Name).observe(s, now)
		if s.State == supervision.StateStarting {
			starting[s.Name] = cmp.Or(a.startingSince[s.Name], now)
		}
	}
	a.startingSince = starting
	return statuses
}

func sameState(a, b processes.ProcessStatus) bool {
	return a.State == b.State && a.Slots == b.Slots && a.Override == b.Override && a.OverridePending == b.OverridePending
}

func (a *agent) leave(ctx context.Context) {
	a.polling.Lock()
	defer a.polling.Unlock()
	isListed := a.heartbeats != nil
	a.disconnect()
	if isListed && !a.failing.Load() {
		_, _ = a.store.removeHeartbeat(ctx, a.id) // the host is listed as lost if this fails
	}
}

// refreshLocal brings the store up to date for a host whose agent does not work in the background.
func (f *Feature) refreshLocal(ctx context.Context) {
	if a := f.agent; a != nil && f.Runner.Host() != nil && !a.inBackground() {
		a.poll(ctx)
		a.polling.Lock()
		defer a.polling.Unlock()
		if a.store != nil {
			_ = a.beat(ctx, a.store) // The store is in memory.
		}
	}
}

// OwnID returns the HostStatus.ID of this program, or "" if it is no host.
func (f *Feature) OwnID() string {
	if f.agent == nil {
		return ""
	}
	return f.agent.id
}
