package fleet

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// rereadInterval is the time between reads while a caller waits for hosts.
const rereadInterval = 200 * time.Millisecond

// snapshot is the content of the fleet store.
type snapshot struct {
	roster
	instructions
	shared bool
	// pausedAtBroker is added by the callers that know it.
	pausedAtBroker map[string]bool
}

func (f *Feature) readSnapshot(ctx context.Context) (snapshot, error) {
	store, shared, err := f.openStore()
	if err != nil {
		return snapshot{}, err
	}
	f.refreshLocal(ctx)
	current := snapshot{shared: shared}
	current.roster, err = store.readRoster(ctx)
	current.hosts = slices.DeleteFunc(current.hosts, current.isReplaced())
	if err == nil {
		current.instructions, _, err = store.readInstructions(ctx, nil)
	}
	return current, err
}

// Describe is Read with the pauses and warnings that need the brokers and other features.
func (f *Feature) Describe(ctx context.Context) (Overview, error) {
	current, err := f.readSettled(ctx)
	if err != nil {
		return Overview{}, err
	}
	current.pausedAtBroker = f.readBrokerPauses(ctx)
	overview := current.overview()
	overview.Warnings = append(f.workWarnings(ctx, overview), overview.Warnings...)
	return overview, nil
}

// Read lists the hosts, the overrides and the warnings about hosts.
func (f *Feature) Read(ctx context.Context) (Overview, error) {
	current, err := f.readSettled(ctx)
	if err != nil {
		return Overview{}, err
	}
	return current.overview(), nil
}

// readSettled gives hosts a few seconds to report again, if an outage of the store can explain why they are silent.
func (f *Feature) readSettled(ctx context.Context) (snapshot, error) {
	deadline := time.Now().Add(reconnectTime)
	current, err := f.readSnapshot(ctx)
	for err == nil && current.shared && current.reconnecting() && time.Now().Before(deadline) {
		if !wait.Sleep(ctx, rereadInterval) {
			return snapshot{}, ctx.Err()
		}
		current, err = f.readSnapshot(ctx)
	}
	return current, err
}

func (c snapshot) overview() Overview {
	names := slices.AppendSeq(slices.Collect(maps.Keys(c.overrides)), maps.Keys(c.pausedAtBroker))
	slices.Sort(names)
	overview := Overview{
		Scope: ScopeOf(c.shared), At: c.at, Hosts: []HostStatus{}, Warnings: hostWarnings(c),
		Overrides: c.compliance(slices.Compact(names)...),
	}
	for _, h := range c.hosts {
		overview.Hosts = append(overview.Hosts, h.HostStatus)
	}
	return overview
}

// compliance returns the overrides of the named processes, with their counts of hosts.
func (c snapshot) compliance(names ...string) []Override {
	all, byName := make([]Override, len(names)), map[string]*Override{}
	for i, name := range names {
		wanted := c.overrides[name]
		all[i] = Override{Process: name, Scope: ScopeOf(c.shared), Paused: wanted.Paused, Concurrency: wanted.Concurrency, ChangedAt: c.changedAt[name]}
		// An override has one scope, so a pause of all hosts cannot join the concurrency of one.
		hasSameScope := c.shared || wanted.Concurrency == 0
		if c.pausedAtBroker[name] && !wanted.Paused && hasSameScope {
			all[i].Paused = true
			all[i].ChangedAt = time.Time{} // The broker keeps no time.
			all[i].Scope = ScopeAllHosts
		}
		byName[name] = &all[i]
	}
	for _, h := range c.hosts {
		for _, p := range h.Processes {
			o := byName[p.Process]
			if o == nil {
				continue
			}
			if h.Health == HealthLost {
				o.LostHosts++
			} else {
				o.count(p, c.overrides[p.Process])
			}
		}
	}
	return all
}

// count adds the process of a live host. stored lacks a pause at the broker.
func (o *Override) count(p HostProcess, stored supervision.Override) {
	o.Hosts++
	o.Slots += p.Slots
	if p.State == string(supervision.StatePaused) {
		o.PausedHosts++
	}
	hasReceived := !p.Pending && p.FleetPaused == stored.Paused && p.FleetConcurrency == stored.Concurrency
	stillFetches := o.Paused && p.State == string(supervision.StateRunning)
	if !hasReceived || stillFetches {
		return
	}
	o.Complied++
	if p.Ready && p.Slots < o.Concurrency*p.Replicas {
		o.CappedHosts++
	}
}
