package builtin

import (
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// The host cannot replace an application that is frozen, and its socket still accepts jobs. So an attached
// worker may offer heartbeats, and gets no jobs while it is silent. It keeps the calls that it has, because
// one of them may only be blocking its event loop, and must not run twice. worker_frozen.go has the exceptions.

const (
	// silentTicks is the number of ticks without a message after which a worker is silent. They span three
	// intervals. The host counts ticks instead of time, so that its own pause does not count against a worker.
	silentTicks = 4
	// minHeartbeat bounds the CPU time that a worker's offer costs the host.
	minHeartbeat = 10 * time.Millisecond
)

var errSilent = errors.New("the application sends no heartbeat: it is frozen, or its event loop is blocked")

// noteMessage counts any message as a heartbeat.
func (w *worker) noteMessage() {
	quiet := w.quietTicks.Swap(0)
	stuck := w.stuckTicks.Swap(0)
	if max(quiet, stuck) >= silentTicks {
		notify.Wake(w.changed)
	}
}

// heartbeatTicks returns nil unless the worker has offered heartbeats.
func (h *hello) heartbeatTicks() <-chan time.Time {
	if h == nil || h.heartbeat <= 0 {
		return nil
	}
	return time.Tick(max(h.heartbeat, minHeartbeat))
}

// countTick spares a worker without room. That gets no job anyway, and its only thread may be running one.
func (m *member) countTick() {
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	if m.room() > 0 {
		m.worker.quietTicks.Add(1)
	}
}

// updateSilence takes a silent worker out of service, or puts one back that has sent a message.
func (m *member) updateSilence() {
	// A worker without room has no quiet ticks. If it is frozen, its host must not fetch its jobs again.
	silent := max(m.worker.quietTicks.Load(), m.worker.stuckTicks.Load()) >= silentTicks
	m.pool.mu.Lock()
	changed := silent != m.silent
	if changed {
		m.silent = silent
		m.pool.updateLocked()
	}
	m.pool.mu.Unlock()
	if changed && silent {
		m.pool.cfg.Logger.Warn("worker.silent", "pid", m.worker.pid.Load(), "fix", "restart the application if it is frozen, or move long computations off its event loop")
	}
}

func (g *generation) hasLiveMemberLocked() bool {
	return slices.ContainsFunc(g.members, func(m *member) bool { return !m.silent })
}
