package processes

import (
	"maps"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// longestListed is the number of jobs that LongestRunning returns.
const longestListed = 5

// overrides is never modified after it has been stored.
type overrides map[string]supervision.Override

// SetOverrides replaces the overrides of all processes. They belong to the names, so they last
// through restarts and reloads, and apply to processes that a reload adds.
func (m *Manager) SetOverrides(byName map[string]supervision.Override) {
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

func (p *process) override() supervision.Override { return (*p.host.overrides.Load())[p.spec.Name] }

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
	smallsort.Stable(jobs, func(a, b snapshot.RunningJob) int { return a.Started.Compare(b.Started) })
	return jobs[:min(longestListed, len(jobs))]
}
