package core

import (
	"bytes"
	"cmp"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// noProgressInterval is the time between two eventkind.NoProgress of one job.
const noProgressInterval = 10 * time.Second

// progress follows whether a running job gets further. A task has one only if its handler has saved a checkpoint or
// reported progress. It is safe for concurrent use.
type progress struct {
	mu sync.Mutex
	// at is zero until the first progress.
	at time.Time
	// announcedAt is the time of the latest eventkind.NoProgress since then.
	announcedAt time.Time
	checkpoint  []byte
	done        int64
}

func (t *task) useProgress() *progress {
	if t.progress.Load() == nil {
		t.progress.CompareAndSwap(nil, &progress{checkpoint: t.job.Checkpoint().Value})
	}
	return t.progress.Load()
}

// noteCheckpoint counts a save as progress if its value has changed.
func (t *task) noteCheckpoint(value []byte) {
	p := t.useProgress()
	p.mu.Lock()
	hasChanged := !bytes.Equal(value, p.checkpoint)
	p.checkpoint = value
	p.mu.Unlock()
	t.noteProgress(hasChanged)
}

// noteSteps ignores a repeated number, which handlers report to restart their time limit.
func (t *task) noteSteps(done int64) {
	p := t.useProgress()
	p.mu.Lock()
	hasChanged := done != p.done
	p.done = done
	p.mu.Unlock()
	if hasChanged {
		t.noteProgress(true)
	}
}

func (t *task) noteProgress(isFurther bool) {
	r := t.ctx.run
	stalled, isNews := t.useProgress().note(isFurther, r.started)
	if isNews {
		r.worker.runner.events.emitTask(eventkind.NoProgress, t, func(ev *Event) { ev.Wait = stalled })
	}
}

func (p *progress) note(isFurther bool, started time.Time) (stalled time.Duration, isNews bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if isFurther {
		isNews = !p.announcedAt.IsZero()
		p.at = now
		p.announcedAt = time.Time{}
		return 0, isNews
	}
	if now.Sub(cmp.Or(p.announcedAt, p.at, started)) < noProgressInterval {
		return 0, false
	}
	p.announcedAt = now
	return now.Sub(cmp.Or(p.at, started)), true
}

// progressedAt returns the latest progress of any job of the run, or the zero time.
func (r *run) progressedAt() (latest time.Time) {
	for _, t := range r.tasks {
		p := t.progress.Load()
		if p == nil {
			continue
		}
		p.mu.Lock()
		if p.at.After(latest) {
			latest = p.at
		}
		p.mu.Unlock()
	}
	return latest
}
