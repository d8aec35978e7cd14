package builtin

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// lingerTime is how long the workers of a rollout wait for an engine that is starting.
const lingerTime = time.Minute

// Rollout is a new set of workers for a pool. It loads new code while the old workers go on
// taking jobs. Its methods must not be called concurrently, and Close must be called once.
type Rollout struct {
	pool *WorkerPool
	next *generation
}

// Rollout starts new workers in dir, or in the host's working directory if dir is "".
func (p *WorkerPool) Rollout(dir string) *Rollout {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holds++
	return &Rollout{pool: p, next: p.startGeneration(dir)}
}

// Wait returns once all new workers are ready, or with the error of the first that cannot start.
func (r *Rollout) Wait(ctx context.Context) error {
	for {
		r.pool.mu.Lock()
		ready, err := len(r.next.members), r.next.bootErr
		r.pool.mu.Unlock()
		if err != nil || ready == r.pool.cfg.Count {
			return err
		}
		if !notify.Wait(ctx, r.next.changed) {
			return context.Cause(ctx)
		}
	}
}

// Commit sends all further jobs to the new workers. The old ones finish their jobs and exit.
// Until Close, the workers keep running while engines are replaced.
func (r *Rollout) Commit() {
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	r.pool.switchLocked(r.next)
}

// Close stops the new workers of a rollout that was not committed. Committed workers without an
// engine wait a minute for one.
func (r *Rollout) Close() {
	p := r.pool
	p.leave(func() {
		switch {
		case p.current != r.next:
			r.next.stopLocked()
		case len(p.engines) == 0:
			p.lingerLocked()
		}
		p.holds--
	})
}

func (p *WorkerPool) lingerLocked() {
	p.endLingerLocked()
	p.holds++
	p.linger = time.AfterFunc(lingerTime, func() {
		p.leave(func() { p.holds-- })
	})
}

func (p *WorkerPool) endLingerLocked() {
	if p.linger != nil && p.linger.Stop() {
		p.holds--
	}
}
