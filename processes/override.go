package processes

import (
	"maps"
	"slices"

	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// longestListed is the number of jobs that LongestRunning returns.
const longestListed = 5

// Override changes a process at run time, without a restart. The zero value changes nothing.
type Override struct {
	Paused      bool // independent of Pause and Resume; either one keeps the process paused
	Concurrency int  // handlers per replica; 0 = Spec.Concurrency
}

// overrides is never modified after it has been stored.
type overrides map[string]Override

// SetOverrides replaces the overrides of all processes. They belong to the names, so they last
// through restarts and reloads, and apply to processes that a reload adds.
func (m *Manager) SetOverrides(byName map[string]Override) {
	m.overriding.Lock()
	defer m.overriding.Unlock()
	next := overrides(maps.Clone(byName))
	before := *m.overrides.Swap(&next)
	for _, p := range m.current() {
		if before[p.spec.Name] == next[p.spec.Name] {
			continue
		}
		for _, r := range p.replicas {
			r.applyControls()
		}
	}
}

func (p *process) override() Override { return (*p.host.overrides.Load())[p.spec.Name] }

// LongestRunning returns up to five running jobs of a process, the oldest first. Child processes
// report theirs once a second.
func (m *Manager) LongestRunning(name string) []snapshot.RunningJob {
	p, err := m.find(name)
	if err != nil {
		return nil
	}
	var jobs []snapshot.RunningJob
	for _, r := range p.replicas {
		if e := r.current(); e != nil {
			jobs = append(jobs, e.LongestRunning(longestListed)...)
		}
	}
	slices.SortFunc(jobs, func(a, b snapshot.RunningJob) int { return a.Started.Compare(b.Started) })
	return jobs[:min(longestListed, len(jobs))]
}
