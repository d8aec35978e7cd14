package builtin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// WorkerConfig describes a pool of resident workers.
type WorkerConfig struct {
	Command     []string // program and arguments
	Count       int      // child processes; default 4
	Concurrency int      // calls at once in each worker that supports it; default 1
	// MaxJobs is the number of jobs after which a worker is replaced; 0 = never. The worker takes
	// further jobs until its replacement is ready, unless MaxJobs is 1.
	MaxJobs   int
	MaxMemory int64 // a worker is replaced after a job that leaves it with more resident bytes (Linux only); 0 = never
	// MaxFailures is the number of different jobs that fail in a row before their worker is
	// replaced. It also keeps a job's last attempt from a worker that may be broken; 0 = neither.
	MaxFailures int
	BootTimeout time.Duration // time limit from a worker's start until it is ready for a job; default 1 minute
	Bulk        bool          // the pool is for [core.Registry.HandleBulkPool], so its workers must support bulk calls
	Logger      *slog.Logger  // default slog.Default()
	Requests    Requests      `json:"-"` // If it is nil, the requests of workers are ignored.

	// Socket is the path of a Unix socket on which an application listens. Each connection to it is a worker, and
	// Command is not run. Such a worker is never killed: see [jobrun.KeepSlot].
	Socket string
	// ApplicationEnded, which may be nil, is closed before the host stops because that application has ended.
	ApplicationEnded <-chan struct{} `json:"-"`
}

// WorkerPool is a supervised pool of long-lived child processes, which run while at least one
// engine uses the pool. docs/reference/protocol.md describes how it talks to them. A worker that
// exits, or ignores the cancellation of a job, is replaced.
type WorkerPool struct {
	cfg      WorkerConfig
	commands *Commands

	// lateHello is set once a worker has read its stdin before its hello. From then on, a read of stdin does
	// not show that a worker is ready.
	lateHello       atomic.Bool
	warnConcurrency sync.Once
	defaultAttempts atomic.Int64

	lifecycle  sync.Mutex     // serialises the start and stop of the pool; taken before mu
	goroutines sync.WaitGroup // counts the goroutines of all generations

	mu      sync.Mutex // guards generations and members too; taken after worker.mu
	engines map[*func(error)]struct{}
	holds   int         // rollouts that keep the workers running without an engine
	linger  *time.Timer // ends the hold of a rollout that waits for an engine
	current *generation // takes the jobs; nil while the pool is stopped
	err     error       // why no job can run
	queue   queue
	history history

	boots warn.Outage // It counts the workers that cannot start.
}

var (
	_ core.Pool       = (*WorkerPool)(nil)
	_ jobrun.Reserver = (*WorkerPool)(nil)
)

var errNotStarted = errors.New("no worker has started yet")

// WorkerPool returns a pool that has not started any process yet.
func (c *Commands) WorkerPool(cfg WorkerConfig) (*WorkerPool, error) {
	if len(cfg.Command) == 0 && cfg.Socket == "" {
		return nil, errors.New("worker pool needs a command")
	}
	if min(cfg.Count, cfg.Concurrency, cfg.MaxJobs, cfg.MaxFailures) < 0 || cfg.MaxMemory < 0 || cfg.BootTimeout < 0 {
		return nil, errors.New("worker pool count and limits must not be negative")
	}
	cfg.Count = cmp.Or(cfg.Count, 4)
	cfg.Concurrency = cmp.Or(cfg.Concurrency, 1)
	cfg.BootTimeout = cmp.Or(cfg.BootTimeout, time.Minute)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	return &WorkerPool{cfg: cfg, commands: c, engines: map[*func(error)]struct{}{}, err: errNotStarted}, nil
}

// Size implements [core.Pool].
func (p *WorkerPool) Size() int { return p.cfg.Count * p.cfg.Concurrency }

// DefaultAttempts returns the number of attempts that the newest worker gives a job whose meta.handlerAttempts
// is 0. It returns 0 if that worker has named none. The engine calls it.
func (p *WorkerPool) DefaultAttempts() int { return int(p.defaultAttempts.Load()) }

// Available reports whether the pool can run jobs.
func (p *WorkerPool) Available() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err == nil
}

// Attach implements [core.Pool].
func (p *WorkerPool) Attach(report func(error)) (detach func()) {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == nil {
		p.current = p.startGeneration("")
	}
	p.endLingerLocked()
	p.engines[&report] = struct{}{}
	report(p.err)
	return func() {
		p.leave(func() { delete(p.engines, &report) })
	}
}

// leave removes a user of the pool by calling remove under mu. If it was the last, leave stops
// the workers and waits for them.
func (p *WorkerPool) leave(remove func()) {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.mu.Lock()
	remove()
	last := len(p.engines) == 0 && p.holds == 0
	if last {
		p.switchLocked(nil)
	}
	p.mu.Unlock()
	if last {
		p.goroutines.Wait()
	}
}

// switchLocked gives the jobs to another generation, or to none. The old workers finish their calls.
func (p *WorkerPool) switchLocked(next *generation) {
	if p.current != nil {
		p.current.stopLocked()
	}
	p.current = next
	if next == nil {
		p.err = errNotStarted
	}
	p.updateLocked()
}

// updateLocked follows any change of the workers. The pool stays available while workers are
// being replaced, until a replacement fails too.
func (p *WorkerPool) updateLocked() {
	if g := p.current; g != nil {
		live := g.hasLiveMemberLocked()
		switch {
		case live && p.err != nil:
			p.reportLocked(nil)
		case !live && g.bootErr != nil:
			p.reportLocked(g.bootErr)
		case !live && len(g.members) > 0:
			p.reportLocked(errSilent)
		}
	}
	p.dispatchLocked()
}

func (p *WorkerPool) reportLocked(err error) {
	p.err = err
	for report := range p.engines {
		(*report)(err)
	}
}

// Handle implements [core.Pool].
func (p *WorkerPool) Handle(ctx context.Context, job *core.Job) error { return p.handle(ctx, job, 0) }

func (p *WorkerPool) handle(ctx context.Context, job *core.Job, precedence int) error {
	job, err := describe(ctx, job)
	if err != nil {
		return err
	}
	return p.run(ctx, task{jobs: []taskJob{newTaskJob(ctx, job)}, precedence: precedence})
}

// HandleBulk serves [core.Registry.HandleBulkPool].
func (p *WorkerPool) HandleBulk(ctx context.Context, jobs []core.BulkJob[[]byte]) error {
	if !p.cfg.Bulk {
		return errors.New("a bulk call needs a worker pool with WorkerConfig.Bulk")
	}
	described, err := describeJobs(jobs)
	if err != nil {
		return err
	}
	return p.run(ctx, task{jobs: described, bulk: true})
}

func (p *WorkerPool) run(ctx context.Context, t task) error {
	for {
		m, err := p.acquire(ctx, t)
		if errors.Is(err, core.ErrStopping) {
			return err // the engine requeues the job
		}
		if err != nil {
			return jobresult.Postpone(time.Second, fmt.Errorf("no free worker: %w", err))
		}
		t.replaced = m.generation.ctx.Done()
		end := m.worker.run(ctx, t)
		result := p.release(m, t, end)
		if end.kind != endUnread {
			return result
		}
	}
}
