package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

// Concurrency returns the current number of slots.
func (e *Engine) Concurrency() int { return int(e.concurrency.Load()) }

// SetConcurrency changes the number of slots, before or during Run; 0 restores the configured
// number. Running handlers are not interrupted. As at startup, pools limit it to their size.
func (e *Engine) SetConcurrency(n int) {
	n = e.cfg.Handlers.limitConcurrency(cmp.Or(max(n, 0), e.cfg.Binding.Concurrency))
	if e.concurrency.Swap(int64(n)) != int64(n) {
		notify.Wake(e.resized)
	}
}

func (e *Engine) applyConcurrency() {
	e.resizeWorkers()
	e.prefetch.onResize()
	e.onWindowChange()
}

func (e *Engine) resizeWorkers() {
	for range e.queue.resize(e.Concurrency()) {
		e.startWorker()
	}
}

// RunningJob describes a busy slot. A bulk call is represented by its first job.
type RunningJob struct {
	ID, Type string
	Started  time.Time
}

// LongestRunning returns up to n running jobs, the oldest first.
func (e *Engine) LongestRunning(n int) []RunningJob {
	var jobs []RunningJob
	e.mu.Lock()
	for w := range e.slots {
		if t := w.current.Load(); t != nil {
			jobs = append(jobs, RunningJob{t.job.ID, t.job.Type, t.started})
		}
	}
	e.mu.Unlock()
	slices.SortFunc(jobs, func(a, b RunningJob) int { return a.Started.Compare(b.Started) })
	return jobs[:min(n, len(jobs))]
}
