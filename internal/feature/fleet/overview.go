package fleet

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// rereadInterval is the time between reads while a caller waits for hosts.
const rereadInterval = 200 * time.Millisecond

// snapshot is the content of the fleet store.
type snapshot struct {
	roster
	instructions
	shared bool
}

func readSnapshot(ctx context.Context, s *host.Service) (snapshot, error) {
	store, shared, err := openStore(s)
	if err != nil {
		return snapshot{}, err
	}
	refreshLocal(ctx, s)
	current := snapshot{shared: shared}
	current.roster, err = store.readRoster(ctx)
	current.hosts = slices.DeleteFunc(current.hosts, current.isReplaced())
	if err == nil {
		current.instructions, _, err = store.readInstructions(ctx, nil)
	}
	return current, err
}

// Describe is Read with the warnings that need the brokers and other features.
func Describe(ctx context.Context, s *host.Service) (Overview, error) {
	overview, err := Read(ctx, s)
	if err == nil {
		overview.Warnings = append(workWarnings(ctx, s, overview), overview.Warnings...)
	}
	return overview, err
}

// Read lists the hosts, the overrides and the warnings about hosts. If an outage of the store can
// explain why hosts are silent, it gives them a few seconds to report again.
func Read(ctx context.Context, s *host.Service) (Overview, error) {
	deadline := time.Now().Add(reconnectTime)
	current, err := readSnapshot(ctx, s)
	for err == nil && current.shared && current.reconnecting() && time.Now().Before(deadline) {
		if !wait.Sleep(ctx, rereadInterval) {
			return Overview{}, ctx.Err()
		}
		current, err = readSnapshot(ctx, s)
	}
	if err != nil {
		return Overview{}, err
	}
	overview := Overview{
		Scope: ScopeOf(current.shared), At: current.at, Hosts: []HostStatus{}, Warnings: hostWarnings(current),
		Overrides: current.compliance(slices.Sorted(maps.Keys(current.overrides))...),
	}
	for _, h := range current.hosts {
		overview.Hosts = append(overview.Hosts, h.HostStatus)
	}
	return overview, nil
}

// compliance returns the overrides of the named processes, with their counts of hosts.
func (c snapshot) compliance(names ...string) []Override {
	all, byName := make([]Override, len(names)), map[string]*Override{}
	for i, name := range names {
		wanted := c.overrides[name]
		all[i] = Override{Process: name, Scope: ScopeOf(c.shared), Paused: wanted.Paused, Concurrency: wanted.Concurrency, ChangedAt: c.changedAt[name]}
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
				o.count(p)
			}
		}
	}
	return all
}

// count adds the process of a live host.
func (o *Override) count(p HostProcess) {
	o.Hosts++
	o.Slots += p.Slots
	if p.State == string(processes.StatePaused) {
		o.PausedHosts++
	}
	if p.Pending || p.FleetPaused != o.Paused || p.FleetConcurrency != o.Concurrency {
		return
	}
	o.Complied++
	if p.Ready && p.Slots < o.Concurrency*p.Replicas {
		o.CappedHosts++
	}
}
