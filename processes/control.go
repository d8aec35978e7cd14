package processes

import (
	"slices"

	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Start starts a stopped or failed process. It does nothing to a running one.
func (m *Manager) Start(name string) error { return m.control(name, m.startSlot) }

// Stop shuts a process down gracefully and waits for it. Run continues even if no process is
// left, so that Start can be called.
func (m *Manager) Stop(name string) error {
	return m.control(name, func(s *slot) error { m.stopSlot(s); return nil })
}

// Restart is Stop followed by Start. It does not wait for the process to become ready.
func (m *Manager) Restart(name string) error {
	return m.control(name, func(s *slot) error {
		m.stopSlot(s)
		return m.startSlot(s)
	})
}

// control applies change to the named process. Changes to one process are serialized, and Run
// waits for them.
func (m *Manager) control(name string, change func(*slot) error) error {
	m.mu.Lock()
	i := slices.IndexFunc(m.slots, func(s *slot) bool { return s.process.spec.Name == name })
	if i < 0 {
		m.mu.Unlock()
		return &supervision.UnknownProcessError{Name: name}
	}
	s := m.slots[i]
	if err := m.begin(); err != nil {
		m.mu.Unlock()
		return err
	}
	m.mu.Unlock()
	defer m.done()
	s.controlMu.Lock()
	defer s.controlMu.Unlock()
	return change(s)
}

// begin registers a control operation, which must end with done. The caller holds mu.
func (m *Manager) begin() error {
	if m.running == nil || m.running.Err() != nil || m.closed {
		return supervision.ErrStopping
	}
	m.live++
	return nil
}

// stopSlot stops the slot's process and waits for it. The caller holds controlMu.
func (m *Manager) stopSlot(s *slot) {
	m.mu.Lock()
	p := s.process
	s.manualStop = true
	m.mu.Unlock()
	p.stop()
	<-p.ended
}

// startSlot starts a new process if the slot's process has ended. The caller holds controlMu.
func (m *Manager) startSlot(s *slot) error {
	m.mu.Lock()
	old := s.process
	setup := m.setup
	m.mu.Unlock()
	if !old.hasEnded() {
		return nil
	}
	next, err := newProcess(m, setup, old.spec)
	if err != nil {
		return err
	}
	return m.replace(s, next)
}

// replace launches next in a slot whose process has ended. The caller holds controlMu.
func (m *Manager) replace(s *slot, next *process) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := s.process
	switch {
	case m.running.Err() != nil || m.closed:
		return supervision.ErrStopping
	case s.removed:
		return &supervision.UnknownProcessError{Name: old.spec.Name}
	}
	m.unsettled = append(m.unsettled, old.unsettledErrors()...)
	next.inherit(old)
	s.process = next
	s.manualStop = false
	m.launch(next)
	return nil
}

// windDown stops all processes without interrupting a job, so that the parent can recycle this
// OS process.
func (m *Manager) windDown() {
	for _, p := range m.current() {
		p.windDown()
	}
}
