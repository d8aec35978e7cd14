package processes

import (
	"cmp"
	"reflect"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Setup is the reloadable part of a Manager's configuration.
type Setup struct {
	Specs     []Spec
	Endpoints []Endpoint
	Registry  *core.Registry
	Child     childFunc
	// Registries replace Registry for some processes, by name.
	Registries map[string]*core.Registry
}

// RegistryOf returns the registry of a process.
func (s Setup) RegistryOf(process string) *core.Registry {
	return cmp.Or(s.Registries[process], s.Registry)
}

// Reload applies a new setup. It starts new processes, stops removed ones and restarts those
// whose Spec or endpoints changed, and waits for the old instances to stop. A process stopped
// by Stop stays stopped. An invalid setup changes nothing and returns the same errors as New.
func (m *Manager) Reload(setup Setup) (supervision.Changes, error) {
	m.reloading.Lock()
	defer m.reloading.Unlock()
	setup.Registry = cmp.Or(setup.Registry, core.NewRegistry())
	created, err := m.newProcesses(setup)
	if err != nil {
		return supervision.Changes{}, err
	}

	m.mu.Lock()
	if err := m.begin(); err != nil {
		m.mu.Unlock()
		return supervision.Changes{}, err
	}
	defer m.done()
	m.setup = setup
	var changes supervision.Changes
	var work sync.WaitGroup
	before := slices.Clone(m.slots)
	slots := make([]*slot, len(created))
	for i, next := range created {
		name := next.spec.Name
		m.pastStart.Store(name, true)
		at := slices.IndexFunc(before, func(s *slot) bool { return s.process.spec.Name == name })
		if at < 0 {
			slots[i] = &slot{process: next}
			changes.Started = append(changes.Started, name)
			m.launch(next)
			continue
		}
		s := before[at]
		slots[i], before = s, slices.Delete(before, at, at+1)
		if !s.process.equal(next) {
			changes.Restarted = append(changes.Restarted, name)
			work.Go(func() { m.reloadSlot(s, next) })
		}
	}
	// The loop above has left only the removed processes in before.
	for _, s := range before {
		s.removed = true
		changes.Stopped = append(changes.Stopped, s.process.spec.Name)
		work.Go(func() { m.removeSlot(s) })
	}
	m.slots = slices.Concat(slots, before) // Status lists removed processes while they drain
	m.mu.Unlock()
	work.Wait()

	m.mu.Lock()
	m.slots = slots
	m.mu.Unlock()
	return changes, nil
}

// reloadSlot replaces the slot's process with next, preserving a manual stop.
func (m *Manager) reloadSlot(s *slot, next *process) {
	s.controlMu.Lock()
	defer s.controlMu.Unlock()
	m.mu.Lock()
	manualStop := s.manualStop
	m.mu.Unlock()
	m.stopForReload(s, next)
	if manualStop {
		next.markStopped()
		m.mu.Lock()
		next.inherit(s.process)
		s.process = next
		m.mu.Unlock()
		return
	}
	if m.replace(s, next) != nil { // The host is shutting down.
		next.releaseSubscriptions()
	}
}

// removeSlot stops a process that is not in the new setup.
func (m *Manager) removeSlot(s *slot) {
	s.controlMu.Lock()
	defer s.controlMu.Unlock()
	m.stopSlot(s)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unsettled = append(m.unsettled, s.process.unsettledErrors()...)
}

// equal reports whether next has the same spec and endpoints.
func (p *process) equal(next *process) bool {
	a, b := p.spec, next.spec
	// Decoders are not compared, because they have state, such as a cache.
	if a.Decoder != nil && b.Decoder != nil {
		a.Decoder = nil
		b.Decoder = nil
	}
	return reflect.DeepEqual(a, b) && p.endpoint == next.endpoint && p.deadEndpoint == next.deadEndpoint
}
