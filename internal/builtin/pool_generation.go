package builtin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// generation is the workers of one release of the application. It has Count supervisors, each
// of which keeps one worker serving. The pool's mu guards members and bootErr.
type generation struct {
	pool    *WorkerPool
	dir     string // the workers' working directory; "" = the host's
	ctx     context.Context
	cancel  context.CancelFunc
	changed chan struct{} // capacity 1: a worker has booted or failed to

	members []*member // the workers that are not draining
	bootErr error     // why the latest start of a worker failed; nil after a success
}

func (p *WorkerPool) startGeneration(dir string) *generation {
	g := &generation{pool: p, dir: dir, changed: make(chan struct{}, 1)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	for range p.cfg.Count {
		p.goroutines.Go(g.supervise)
	}
	return g
}

func (g *generation) stopLocked() {
	g.cancel()
	for _, m := range slices.Clone(g.members) {
		m.drainLocked()
	}
}

// supervise starts a worker, and another whenever the last one needs a replacement.
func (g *generation) supervise() {
	bootBackoff := backoff.Policy{First: 100 * time.Millisecond, Limit: 5 * time.Second}
	var last *member
	var lastErr error
	for failures := 0; g.ctx.Err() == nil; {
		w, err := g.boot()
		if err == nil {
			last = g.join(w, last)
			<-last.outgoing
			err = w.falseStart()
		}
		// A deploy can retire a worker that has just started. Only two in a row show a fault.
		mayBeDeploy := errors.Is(err, errRetiredEarly) && lastErr == nil
		lastErr = err
		if err == nil || mayBeDeploy || g.ctx.Err() != nil {
			failures = 0
			continue
		}
		// No worker can start again if the host has ended during a reload, or if the application has.
		if g.pool.commands.isKilled() || notify.IsClosed(g.pool.cfg.ApplicationEnded) {
			g.bootFailed(last, err)
			return
		}
		failures++
		delay := bootBackoff.Step(failures)
		g.pool.boots.FailedWith(err.Error(), g.pool.cfg.Logger).Error("worker.boot_failed", "error", err.Error(), "tries", failures, "delay_ms", delay.Milliseconds())
		g.bootFailed(last, fmt.Errorf("worker cannot start: %w", err))
		wait.Sleep(g.ctx, delay)
	}
}

func (g *generation) start() (*worker, error) {
	cfg := g.pool.cfg
	if cfg.Socket != "" {
		return attachWorker(g.ctx, cfg)
	}
	return startWorker(g.pool.commands, cfg, g.dir)
}

// boot returns a worker that is ready for a job.
func (g *generation) boot() (*worker, error) {
	p := g.pool
	w, err := g.start()
	if err != nil {
		return nil, err
	}
	if err := w.awaitBoot(g.ctx, p.cfg.BootTimeout, p.cfg.Bulk || p.lateHello.Load()); err != nil {
		return nil, err
	}
	if w.isAttached && !w.isMultiplexed() {
		w.terminate()
		<-w.exited
		return nil, errors.New("a socket needs worker protocol 3")
	}
	if p.cfg.Bulk && !w.isMultiplexed() {
		w.stop()
		<-w.exited
		return nil, errors.New("bulk needs worker protocol 3: use a library, and pass the host's environment on to the worker")
	}
	p.cfg.Logger.Debug("worker.started", "pid", w.pid.Load())
	if w.capacity() < p.cfg.Concurrency {
		p.warnConcurrency.Do(func() {
			p.cfg.Logger.Warn("worker.concurrency_lowered", "configured", p.cfg.Concurrency, "supported", w.capacity(),
				"fix", "raise count instead, or use a library that runs several jobs at once")
		})
	}
	return w, nil
}

// join adds a worker in place of its predecessor, which may be nil.
func (g *generation) join(w *worker, predecessor *member) *member {
	p, now := g.pool, time.Now()
	m := &member{worker: w, pool: p, generation: g, outgoing: make(chan struct{}), health: health{readyAt: now, provenAt: now}}
	p.goroutines.Go(func() { g.watch(m) })
	p.mu.Lock()
	defer p.mu.Unlock()
	if !m.draining { // it may have exited already
		g.members = append(g.members, m)
	}
	g.bootErr = nil
	if h := w.hello.Load(); h != nil {
		p.defaultAttempts.Store(int64(h.attempts))
	}
	if predecessor != nil {
		m.health.futile = predecessor.health.futile
		predecessor.drainLocked()
	}
	if g.ctx.Err() != nil || !w.isUsable() {
		m.drainLocked()
	}
	p.updateLocked()
	notify.Wake(g.changed)
	return m
}

func (g *generation) bootFailed(predecessor *member, err error) {
	g.pool.mu.Lock()
	defer g.pool.mu.Unlock()
	g.bootErr = err
	if predecessor != nil {
		predecessor.successorErr = err
	}
	g.pool.updateLocked()
	notify.Wake(g.changed)
}

// watch tells the pool of changes in a worker, until it has exited.
func (g *generation) watch(m *member) {
	p, w := g.pool, m.worker
	ticks := w.hello.Load().heartbeatTicks()
	for exited := false; !exited; {
		select {
		case <-w.changed:
		case <-ticks:
			m.countTick()
			m.countStuckTick()
		case <-w.exited:
			exited = true
		}
		m.updateSilence()
		if w.helloWasLate.Load() {
			p.lateHello.Store(true)
		}
		if exited && !w.exitExpected.Load() && w.falseStart() == nil {
			p.cfg.Logger.Warn("worker.exited", "pid", w.pid.Load(), "error", w.err.Error(), "jobs", w.jobs.Load())
		}
		p.mu.Lock()
		if !w.isUsable() {
			m.drainLocked()
		}
		p.dispatchLocked()
		p.mu.Unlock()
	}
}
