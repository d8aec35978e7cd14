package builtin

import "github.com/goconsumer/consumer/internal/base/procfs"

// Silence alone does not show that a worker is frozen, because a job may block its event loop for any time. So a
// worker names a lease, which is the longest silence that it expects. Without one, the host asks the operating system,
// and takes back only the calls of a process that is stopped.

// frozenTicks is the number of heartbeat ticks for which a stopped worker keeps its calls.
const frozenTicks = 60

// countStuckTick spares a worker that runs all the calls that it has offered. That owes no heartbeat, so a job in
// a Celery worker has only its time limit, as under Celery.
func (m *member) countStuckTick() {
	w := m.worker
	h := w.hello.Load()
	m.pool.mu.Lock()
	calls := m.calls
	m.pool.mu.Unlock()
	isStuck := calls > 0 && calls < h.offered
	if isStuck && h.lease <= 0 {
		isStuck = w.staysStopped()
	}
	if !isStuck {
		w.stuckTicks.Store(0)
		return
	}
	if w.stuckTicks.Add(1) == h.ticksUntilFrozen() {
		m.pool.cfg.Logger.Warn("worker.frozen", "pid", w.pid.Load(), "calls", calls,
			"fix", "restart the application, send it SIGCONT if it is stopped, or move long computations off its event loop; its jobs are retried")
		w.withdraw()
		w.terminate()
	}
}

// staysStopped is false for a process that is throttled with SIGSTOP and SIGCONT, which has used CPU time since the last sample.
func (w *worker) staysStopped() bool {
	previous := w.activity
	w.activity = procfs.ActivityOf(int(w.pid.Load()))
	return w.activity.Stopped && w.activity == previous
}

// ticksUntilFrozen adds to a lease the ticks that make a worker silent. Its heartbeat is older than the start of
// its hang, and the host must have stopped fetching when the jobs return.
func (h *hello) ticksUntilFrozen() int64 {
	if h.lease <= 0 {
		return frozenTicks
	}
	return int64(h.lease/max(h.heartbeat, minHeartbeat)) + silentTicks
}
