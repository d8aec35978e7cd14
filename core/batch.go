package core

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

func (b *batch) wake() { notify.Wake(b.changed) }

// closeLocked makes later jobs join another batch.
func (b *batch) closeLocked() {
	if b.kind.open == b {
		b.kind.open = nil
	}
	b.wake()
}

// timed returns the task that has the time limit of a running job.
func (t *task) timed() *task {
	if t.batch != nil {
		return &t.batch.task
	}
	return t
}

// jobs returns the jobs that the task in a slot stands for.
func (t *task) jobs() []*task {
	if t.batch != nil {
		return t.batch.members
	}
	return []*task{t}
}

// runBatch is run for a batch.
func (w *worker) runBatch(b *batch) (alive bool) {
	e, g := w.e, w.e.batcher
	defer g.forget(b)
	g.fill(b)
	members := slices.DeleteFunc(g.recheck(b), func(t *task) bool {
		if t.state.Store(taskRunning); t.staged && t.cancelled.Load() {
			e.decide(t, cancelled())
			return true
		}
		return e.decideAtStart(t)
	})
	if len(members) == 0 {
		return true
	}
	done := g.update()
	b.members = members
	done()

	now, limit := time.Now(), e.timeLimit(members[0].job)
	b.task.job, b.task.pattern, b.task.publisher = members[0].job, members[0].pattern, e.cfg.Publisher
	w.attach(&b.task, now)
	for _, t := range members {
		w.attach(t, now)
		e.emitStarted(t)
		if own := e.timeLimit(t.job); limit > 0 && (own == 0 || own > limit) {
			limit = own
		}
	}
	w.occupy(&b.task, limit)
	b.call.run(w, b)
	b.task.ctx.cancel(nil)
	return w.vacate(&b.task)
}

// fill gives b its slot, and closes it once it is full or due, or another job needs the slot.
func (g *batcher) fill(b *batch) {
	timer := time.NewTimer(yieldAfter)
	defer timer.Stop()
	var blocked *task // waited for a slot at checkedAt
	checkedAt, ready := time.Now(), false
	for {
		now := time.Now()
		if now.Sub(checkedAt) >= yieldAfter {
			first := g.e.queue.first()
			ready, blocked, checkedAt = ready || first != nil && first == blocked, first, now
		}
		done := g.update()
		b.hasSlot = true
		left := b.due.Sub(now)
		if ready = ready || left <= 0 || b.kind.open != b; ready {
			b.closeLocked()
		}
		if done(); ready {
			return
		}
		timer.Reset(min(left, yieldAfter))
		select {
		case <-timer.C:
		case <-b.changed:
		case <-g.e.draining: // the job was offered after the others had been requeued
			ready = true
		}
	}
}

// recheck lets the stages cancel jobs whose admission is stale, and then starts the batch. Until
// then its jobs can be requeued.
func (g *batcher) recheck(b *batch) (members []*task) {
	e := g.e
	for {
		g.mu.Lock()
		stale := slices.DeleteFunc(slices.Clone(b.members), func(t *task) bool { return !t.staged || time.Since(t.admittedAt) <= admissionTTL })
		g.mu.Unlock()
		if len(stale) == 0 || e.callStages(0, len(e.stages), stale, func(s *Stage, tickets []*Ticket) error {
			if s.Recheck == nil {
				return nil
			}
			return s.Recheck(e.handlerCtx, tickets)
		}) == nil {
			break
		}
		select {
		case <-time.After(stageRetryDelay):
		case <-e.draining:
			e.releaseQueued()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	b.started = true
	return slices.Clone(b.members)
}
