package builtin

import "github.com/goconsumer/consumer/internal/base/procfs"

// Silence alone does not show that a worker is frozen, because a job may block its event loop for any time. So the
// host asks the operating system, and takes back only the calls of a process that is stopped.

// frozenTicks is the number of heartbeat ticks for which a stopped worker keeps its calls.
const frozenTicks = 60

// countStoppedTick spares a worker that runs all the calls that it has offered. That owes no heartbeat, so a job in
// a Celery worker has only its time limit, as under Celery.
func (p *WorkerPool) countStoppedTick(m *member) {
	w := m.worker
	p.mu.Lock()
	calls := m.calls
	p.mu.Unlock()
	previous := w.activity
	w.activity = procfs.Activity{}
	if calls > 0 && calls < w.hello.Load().offered {
		w.activity = procfs.ActivityOf(int(w.pid.Load()))
	}
	// A process that is throttled with SIGSTOP and SIGCONT has used CPU time since the last tick.
	if !w.activity.Stopped || w.activity != previous {
		w.stoppedTicks.Store(0)
		return
	}
	if w.stoppedTicks.Add(1) == frozenTicks {
		p.cfg.Logger.Warn("worker.frozen", "pid", w.pid.Load(), "calls", calls, "fix", "send SIGCONT to the application, or restart it; its jobs are retried")
		w.withdraw()
		w.terminate()
	}
}
