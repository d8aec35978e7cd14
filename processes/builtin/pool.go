package builtin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/procfs"
	"github.com/goconsumer/consumer/internal/stepctx"
)

// WorkerConfig describes a pool of resident workers.
type WorkerConfig struct {
	Command     []string      // program and arguments
	Count       int           // child processes; default 4
	MaxJobs     int           // a worker is replaced after this many jobs; 0 = never
	MaxMemory   int64         // a worker is replaced after a job that leaves it with more resident bytes (Linux only); 0 = never
	BootTimeout time.Duration // from a worker's start until it is ready for a job; default 1 minute
	Logger      *slog.Logger  // default slog.Default()
}

// Workers returns a supervised pool of long-lived child processes for
// [core.Registry.HandlePool]. Each reads one envelope per line from stdin and replies
// with one line on stdout, {"jobId":"…","status":"SUCCESS"}. Other output is logged.
// The libraries in sdk/ use descriptors 3 and 4 instead; see docs/other-languages.md.
// A worker that exits or times out is replaced, and only its own job is retried.
// The processes run while at least one engine uses the pool.
func (c *Commands) Workers(cfg WorkerConfig) (core.Pool, error) {
	if len(cfg.Command) == 0 {
		return nil, errors.New("worker pool needs a command")
	}
	if cfg.Count < 0 || cfg.MaxJobs < 0 || cfg.MaxMemory < 0 || cfg.BootTimeout < 0 {
		return nil, errors.New("worker pool count and limits must not be negative")
	}
	cfg.Count = cmp.Or(cfg.Count, 4)
	cfg.BootTimeout = cmp.Or(cfg.BootTimeout, time.Minute)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	return &pool{cfg: cfg, commands: c, idle: make(chan *worker, cfg.Count), engines: map[*func(error)]struct{}{}, err: errNotStarted}, nil
}

var errNotStarted = errors.New("no worker has started yet")

// pool runs one supervisor goroutine per worker.
type pool struct {
	cfg      WorkerConfig
	commands *Commands
	idle     chan *worker // sent to under mu; holds each live worker at most once

	lifecycle   sync.Mutex // serialises Attach and detach; taken before mu
	stop        context.CancelFunc
	supervisors sync.WaitGroup

	mu      sync.Mutex
	engines map[*func(error)]struct{}
	live    int   // booted workers
	err     error // why no job can run
}

func (p *pool) Size() int { return p.cfg.Count }

func (p *pool) Attach(report func(error)) (detach func()) {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.engines) == 0 {
		var ctx context.Context
		ctx, p.stop = context.WithCancel(context.Background())
		p.err = errNotStarted
		for range p.cfg.Count {
			p.supervisors.Go(func() { p.supervise(ctx) })
		}
	}
	p.engines[&report] = struct{}{}
	report(p.err)
	return func() { p.detach(&report) }
}

func (p *pool) detach(report *func(error)) {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.mu.Lock()
	delete(p.engines, report)
	last := len(p.engines) == 0
	p.mu.Unlock()
	if last {
		p.stop()
		p.supervisors.Wait()
	}
}

func (p *pool) Handle(ctx context.Context, job *core.Job) error {
	job, err := stepctx.Describe(ctx, job)
	if err != nil {
		return err
	}
	for {
		w, err := p.acquire(ctx)
		if errors.Is(err, core.ErrStopping) {
			return err // the engine requeues the job
		}
		if err != nil {
			return core.Postpone(time.Second, fmt.Errorf("no free worker: %w", err))
		}
		if err := w.run(ctx, job); !errors.Is(err, errNotRead) {
			p.release(w)
			return err
		}
	}
}

// reservation is an idle worker that the engine holds for a job.
type reservation struct {
	pool   *pool
	worker *worker
}

func (r reservation) Release() { r.pool.offer(r.worker) }

var _ core.Reserver = (*pool)(nil)

func (p *pool) Reserve(ctx context.Context) core.Reservation {
	select {
	case w := <-p.idle:
		return reservation{p, w}
	case <-ctx.Done():
		return nil
	}
}

func (p *pool) TryReserve() core.Reservation {
	select {
	case w := <-p.idle:
		return reservation{p, w}
	default:
		return nil
	}
}

// acquire returns the job's reserved worker. It waits for another only if there is none or
// that one has exited, and the wait does not use up the job's time limit.
func (p *pool) acquire(ctx context.Context) (*worker, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	taken := core.TakeReservation(ctx)
	if r, ok := taken.(reservation); ok && r.pool == p {
		return r.worker, nil
	} else if taken != nil {
		taken.Release()
	}
	defer core.SuspendTimeout(ctx)()
	for {
		p.mu.Lock()
		err := p.err
		p.mu.Unlock()
		if err != nil {
			return nil, err
		}
		select {
		case w := <-p.idle:
			if ctx.Err() == nil {
				return w, nil
			}
			p.offer(w)
			return nil, context.Cause(ctx)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
}

// release returns a worker to the pool after a job, or recycles it.
func (p *pool) release(w *worker) {
	limit := p.reachedLimit(w)
	if limit == "" {
		p.offer(w)
		return
	}
	p.cfg.Logger.Info("worker.recycled", "pid", w.pid.Load(), "limit", limit, "jobs", w.jobs.Load())
	w.retire()
}

func (p *pool) reachedLimit(w *worker) string {
	if p.cfg.MaxJobs > 0 && w.jobs.Load() >= int64(p.cfg.MaxJobs) {
		return "max_jobs"
	}
	if p.cfg.MaxMemory > 0 {
		if used, err := procfs.Resident(int(w.pid.Load())); err == nil && used > p.cfg.MaxMemory {
			return "max_memory"
		}
	}
	return ""
}

func (p *pool) offer(w *worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.isUsable() {
		p.idle <- w
	}
}

// supervise keeps one worker running until ctx ends.
func (p *pool) supervise(ctx context.Context) {
	backoff := core.RetryPolicy{BaseDelay: 100 * time.Millisecond, Multiplier: 2, MaxDelay: 5 * time.Second, Jitter: 0.2}
	for failures := 0; ctx.Err() == nil; {
		err := p.runWorker(ctx)
		if err == nil || ctx.Err() != nil {
			failures = 0
			continue
		}
		failures++
		delay := backoff.Delay(failures, nil, rand.Float64())
		p.cfg.Logger.Error("worker.boot_failed", "error", err.Error(), "tries", failures, "delay_ms", delay.Milliseconds())
		p.update(0, fmt.Errorf("worker cannot start: %w", err))
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
}

// runWorker runs one worker until it exits. It returns an error if that happened
// before the worker read a job.
func (p *pool) runWorker(ctx context.Context) error {
	w, err := startWorker(p.commands, p.cfg.Command, p.cfg.Logger)
	if err != nil {
		return err
	}
	if err := w.awaitBoot(ctx, p.cfg.BootTimeout); err != nil {
		return err
	}
	p.cfg.Logger.Debug("worker.started", "pid", w.pid.Load())
	p.offer(w)
	p.update(+1, nil)
	stop := context.AfterFunc(ctx, w.retire)
	<-w.exited
	stop()
	p.update(-1, nil)
	switch jobs := w.jobs.Load(); {
	case w.retired.Load():
	case jobs == 0 || jobs == 1 && w.input().unread > 0:
		return w.err
	default:
		p.cfg.Logger.Warn("worker.exited", "pid", w.pid.Load(), "error", w.err.Error(), "jobs", jobs)
	}
	return nil
}

// update records a change in the number of live workers, or a boot failure. The pool
// stays available while workers are being replaced, until a replacement fails too.
func (p *pool) update(change int, bootErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.live += change
	p.dropExitedLocked()
	if recovered, failed := p.live > 0 && p.err != nil, p.live == 0 && bootErr != nil; recovered || failed {
		p.err = bootErr
		for report := range p.engines {
			(*report)(p.err)
		}
	}
}

// dropExitedLocked makes room in idle for replacements.
func (p *pool) dropExitedLocked() {
	for range len(p.idle) {
		select {
		case w := <-p.idle:
			if w.isUsable() {
				p.idle <- w
			}
		default:
		}
	}
}
