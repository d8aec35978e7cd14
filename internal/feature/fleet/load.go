package fleet

import (
	"context"

	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Load is what all live hosts do, by process.
type Load struct {
	// Running counts the handlers, as of the hosts' heartbeats. It is nil if hosts may be missing.
	Running map[string]int64
	// Paused has the processes with a pause for all hosts, and those that every live host has paused.
	Paused map[string]bool
}

// ReadLoad returns nil if hosts share no store, or if it fails. It does not wait for hosts to report.
func (f *Feature) ReadLoad(ctx context.Context) *Load {
	store, shared, err := f.openStore()
	if err != nil || !shared {
		return nil
	}
	r, err := store.readRoster(ctx)
	if err != nil {
		return nil
	}
	given, _, err := store.readInstructions(ctx, nil)
	if err != nil {
		return nil
	}
	load := &Load{Running: map[string]int64{}, Paused: map[string]bool{}}
	own, complete := "", !r.reconnecting() && len(r.hosts) < maxHosts
	if a := f.agent; a != nil && f.Runner.Host() != nil {
		own = a.id
		for _, status := range f.Runner.Host().Manager().Status() {
			load.add(HostProcess{Process: status.Name, State: string(status.State), Busy: status.Running})
		}
	}
	for _, h := range r.hosts {
		if h.ID == own || h.Health == HealthLost {
			continue
		}
		complete = complete && h.listsAllProcesses()
		for _, p := range h.Processes {
			load.add(p)
		}
	}
	for process, override := range given.overrides {
		load.Paused[process] = load.Paused[process] || override.Paused
	}
	if !complete {
		load.Running = nil
	}
	return load
}

func (l *Load) add(p HostProcess) {
	l.Running[p.Process] += int64(p.Busy)
	if p.works() {
		pausedSoFar, seen := l.Paused[p.Process]
		l.Paused[p.Process] = p.State == string(supervision.StatePaused) && (pausedSoFar || !seen)
	}
}
