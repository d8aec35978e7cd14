package builtin

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/procfs"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// member is a booted worker as its pool sees it. The pool's mu guards its fields.
//
//	serving ──► outgoing: serves until its replacement is ready ──► draining: finishes its calls ──► exited
//	   └───────────── retire, max_memory, cancellation, reload ────────▲
type member struct {
	worker     *worker
	pool       *WorkerPool
	generation *generation

	calls int // number of running calls
	jobs  int // number of jobs ever assigned to it
	// lastCallNumber is queue.callCount at its latest call. Among equally busy workers, the one with the
	// lowest number gets the next call.
	lastCallNumber int64
	alone          bool // its call must not share the worker
	silent         bool // its heartbeats have stopped

	outgoing     chan struct{} // closed to ask its supervisor for a replacement
	successorErr error         // why the replacement has not started
	draining     bool

	health health
}

// room is the number of further calls that the worker can take.
func (m *member) room() int {
	if m.alone || m.silent || !m.worker.isUsable() {
		return 0
	}
	return m.worker.capacity() - m.calls
}

// replaceLocked starts a replacement. The worker takes jobs until that is ready.
func (m *member) replaceLocked() {
	if !notify.IsClosed(m.outgoing) {
		close(m.outgoing)
	}
}

// drainLocked starts a replacement, and stops the worker once its calls have ended.
func (m *member) drainLocked() {
	g := m.generation
	g.members = slices.DeleteFunc(g.members, func(other *member) bool { return other == m })
	m.draining = true
	m.replaceLocked()
	if m.calls == 0 {
		m.worker.stop()
	}
}

// beginLocked assigns a task to a worker.
func (p *WorkerPool) beginLocked(m *member, r *request) {
	p.queue.callCount++
	m.lastCallNumber = p.queue.callCount
	m.calls++
	m.jobs += len(r.task.jobs)
	m.alone = r.caution.alone
	if p.cfg.MaxJobs == 0 || m.jobs < p.cfg.MaxJobs {
		return
	}
	m.recycleLocked("max_jobs")
	if p.cfg.MaxJobs == 1 { // asks for a new process per job
		m.drainLocked()
	}
}

func (m *member) recycleLocked(limit string) {
	if !notify.IsClosed(m.outgoing) {
		m.pool.cfg.Logger.Info("worker.recycled", "pid", m.worker.pid.Load(), "limit", limit, "jobs", m.jobs)
	}
	m.replaceLocked()
}

// release ends a call and returns its result for the engine.
func (p *WorkerPool) release(m *member, t task, end callEnd) error {
	tooLarge := p.exceedsMemory(m.worker)
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.dispatchLocked()
	p.queue.kept.add(t.precedence)
	m.calls--
	m.alone = false
	if tooLarge {
		m.recycleLocked("max_memory")
	}
	if tooLarge || m.draining || !m.worker.isUsable() {
		m.drainLocked()
	}
	switch {
	case end.kind == endReplied:
		p.recordLocked(m, t, end.result, time.Now())
	case end.kind == endSharedCrash && t.hasLastAttempt():
		p.history.isolate(t)
		return jobresult.Postpone(0, end.result)
	}
	return end.result
}

func (p *WorkerPool) exceedsMemory(w *worker) bool {
	if p.cfg.MaxMemory == 0 {
		return false
	}
	used, err := procfs.Resident(int(w.pid.Load()))
	return err == nil && used > p.cfg.MaxMemory
}
