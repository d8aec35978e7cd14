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
	service  *host.Service
	id, name string
	started  time.Time
	reloaded chan struct{} // capacity 1
	failing  atomic.Bool   // the latest poll failed
	stopping atomic.Bool
	blocks   blockWatches
	ignored  ignoredOptions
	suspect  atomic.Pointer[suspect]

	mu       sync.Mutex // held during calls to the store
	store    store
	watch    host.StateWatch // tells whether the overrides in store have changed
	known    instructions
	polledAt time.Time
	beatAt   time.Time                 // zero if a heartbeat is due
	reported []processes.ProcessStatus // the statuses in the latest heartbeat
	config   *config.Config            // the config that parts describes
	parts    map[string]string

	// startingSince has the processes that have not been ready yet.
	startingSince         map[string]time.Time
	partsSince            time.Time
	predecessorsForgotten bool
	tidiedAt              time.Time // see forgetReplaced
}

func newAgent(s *host.Service) *agent {
	return &agent{service: s, id: strings.ToLower(rand.Text()[:12]), name: s.Machine(), started: time.Now(), reloaded: make(chan struct{}, 1)}
}

// start returns once the overrides are applied, or the store has failed to supply them. The agent
// outlives hostCtx, because a host that drains is still alive.
func (a *agent) start(hostCtx context.Context) (stop func()) {
	calls, cancel := context.WithCancel(context.WithoutCancel(hostCtx))
	polled, quit, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	unwatch := context.AfterFunc(hostCtx, func() { a.stopping.Store(true) })
	go func() {
		defer close(done)
		defer a.closeWatch()
		if a.inBackground() {
			a.poll(calls)
		}
		close(polled)
		a.run(calls, quit)
	}()
	select {
	case <-polled:
	case <-hostCtx.Done():
	case <-time.After(startTimeout):
	}
	return func() {
		defer cancel()
		unwatch()
		close(quit)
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
func (a *agent) inBackground() bool { return a.service.InFleet() }

func (a *agent) run(ctx context.Context, quit <-chan struct{}) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for !a.inBackground() {
		select {
		case <-quit:
			return
		case <-tick.C:
			a.mu.Lock()
			a.observe()
			a.mu.Unlock()
		case <-a.reloaded:
			a.poll(ctx) // the reload may have replaced the store
		}
	}
	for {
		a.report(ctx, false)
		select {
		case <-quit:
			a.leave(ctx)
			return
		case <-tick.C:
			a.poll(ctx)
		}
	}
}

// poll applies the overrides if they have changed. After an error the last ones stay in force.
// The store logs its outages.
func (a *agent) poll(ctx context.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	store, _, _ := openStore(a.service) // store is nil after an error
	if store != a.store {               // this host's own overrides must not reach all hosts
		a.store = store
		a.beatAt = time.Time{}
		a.watch.Close()
		a.watch = a.service.WatchState(overridesKey)
		a.apply(instructions{})
	}
	if store == nil {
		return
	}
	if a.watch.Unchanged(ctx) && !a.failing.Load() {
		return
	}
	revision, err := store.readRevision(ctx)
	if err == nil && revision != a.known.revision {
		err = a.synchronize(ctx)
	}
	if a.failing.Store(err != nil); err != nil {
		a.beatAt = time.Time{}
	} else {
		a.polledAt = time.Now()
	}
}

func (a *agent) closeWatch() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watch.Close()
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
		a.service.Logger().Warn("fleet.overrides_restored", "settings", restored, "detail", "the state store had lost them")
	}
	a.apply(current)
	return nil
}

func (a *agent) apply(next instructions) {
	before := a.known.overrides
	a.known = next
	if maps.Equal(before, next.overrides) {
		return
	}
	manager := a.service.Host().Manager()
	manager.SetOverrides(next.overrides)
	for _, s := range manager.Status() {
		if s.Override != before[s.Name] {
			a.service.Logger().Info("fleet.override_applied", "process", s.Name, "paused", s.Override.Paused, "concurrency", s.Override.Concurrency)
		}
	}
}

// report writes a heartbeat if one is due or a process has changed its state.
func (a *agent) report(ctx context.Context, force bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	statuses := a.observe()
	if a.store == nil || a.failing.Load() {
		return
	}
	due := time.Since(a.beatAt) > heartbeatInterval-pollInterval/2
	if !force && !due && a.config == a.service.Config() && slices.EqualFunc(statuses, a.reported, sameState) {
		return
	}
	a.beatAt = time.Now()
	a.reported = statuses
	beat := a.describe(statuses)
	if err := a.store.writeHeartbeat(ctx, beat); err != nil {
		a.beatAt = time.Time{}
		return
	}
	a.forgetPredecessors(ctx, beat.HostStatus)
	a.forgetReplaced(ctx)
}

// observe returns the statuses of the processes, and samples their slots. The caller holds mu.
func (a *agent) observe() []processes.ProcessStatus {
	statuses := a.service.Host().Manager().Status()
	now := time.Now()
	starting := map[string]time.Time{}
	for _, s := range statuses {
		a.blocks.of(s.Name).observe(s, now)
		if s.State == processes.StateStarting {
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
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.store != nil && !a.failing.Load() {
		_, _ = a.store.removeHeartbeat(ctx, a.id) // the host is listed as lost if this fails
	}
}

// refreshLocal brings the store up to date for a host whose agent does not work in the background.
func refreshLocal(ctx context.Context, s *host.Service) {
	if a, ok := host.Lookup[*agent](s); ok && s.Host() != nil && !a.inBackground() {
		a.poll(ctx)
		a.report(ctx, true)
	}
}

// OwnID returns the HostStatus.ID of this program, or "" if it is no host.
func OwnID(s *host.Service) string {
	a, isHost := host.Lookup[*agent](s)
	if !isHost {
		return ""
	}
	return a.id
}
