package host

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/processes/builtin"
)

// workerPools are the resident workers of one config, by handler pattern.
type workerPools map[string]*workerPool

type workerPool struct {
	*builtin.WorkerPool
	entry config.Handler
}

// usedBy returns the pools that run jobs of a process.
func (all workerPools) usedBy(registry *core.Registry, spec processes.Spec) workerPools {
	view, err := registry.View(spec.Types)
	if err != nil {
		return nil
	}
	used := workerPools{}
	for _, pattern := range view.Types() {
		if pool := all[pattern]; pool != nil {
			used[pattern] = pool
		}
	}
	return used
}

// poolFor returns the running pool of a handler if its settings are the same, so that a reload
// can replace its workers without restarting its processes.
func (h *Host) poolFor(entry config.Handler) (*workerPool, error) {
	if old := h.pools[entry.Pattern]; old != nil && reflect.DeepEqual(old.entry, entry) {
		return old, nil
	}
	pool, err := h.newPool(entry.Pattern, *entry.Worker)
	return &workerPool{WorkerPool: pool, entry: entry}, err
}

func (h *Host) newPool(pattern string, cfg builtin.WorkerConfig) (*builtin.WorkerPool, error) {
	cfg.Logger = h.service.Logger().With("handler", pattern)
	return h.commands.WorkerPool(cfg)
}

// rollout is the new workers of one handler.
type rollout struct {
	*builtin.Rollout
	pattern string
	trial   bool // it only tests the code for child processes, which start their own workers
	guards  bool // the old workers are running, so a failure rejects the reload
}

// StartWorkers starts the resident workers of the new config in dir, or in the working directory
// if dir is "", and waits until they are ready. The old workers take the jobs until Apply. It
// fails if workers that are running would be replaced by ones that cannot start. Call Close
// afterwards in either case.
func (r *Reload) StartWorkers(ctx context.Context, dir string) error {
	r.dir = dir
	for pattern, pool := range r.pools {
		if err := r.startRollout(pattern, pool, dir); err != nil {
			return err
		}
	}
	return awaitRollouts(ctx, r.rollouts)
}

func awaitRollouts(ctx context.Context, rollouts []rollout) error {
	for _, next := range rollouts {
		err := next.Wait(ctx)
		if err != nil && (next.guards || ctx.Err() != nil) {
			return fmt.Errorf("handler for %s: %w", next.pattern, err)
		}
	}
	return nil
}

func commitRollouts(rollouts []rollout) {
	for _, next := range rollouts {
		if !next.trial {
			next.Commit()
		}
	}
}

func (r *Reload) startRollout(pattern string, pool *workerPool, dir string) error {
	users := slices.DeleteFunc(slices.Clone(r.setup.Specs), func(spec processes.Spec) bool {
		return r.pools.usedBy(r.setup.Registry, spec)[pattern] == nil
	})
	if len(users) == 0 {
		return nil
	}
	next := rollout{pattern: pattern, guards: r.host.isServing(pattern, users)}
	next.trial = !slices.ContainsFunc(users, func(spec processes.Spec) bool { return spec.Isolation != processes.IsolationOS })
	target := pool.WorkerPool
	if next.trial {
		single := *pool.entry.Worker
		single.Count = 1
		var err error
		if target, err = r.host.newPool(pattern, single); err != nil {
			return err
		}
	}
	next.Rollout = target.Rollout(dir)
	r.rollouts = append(r.rollouts, next)
	return nil
}

// isServing reports whether a handler has workers, or one of the processes that use it is ready.
func (h *Host) isServing(pattern string, users []processes.Spec) bool {
	if old := h.pools[pattern]; old != nil && old.Available() {
		return true
	}
	return slices.ContainsFunc(h.manager.Status(), func(status processes.ProcessStatus) bool {
		return status.Ready && slices.ContainsFunc(users, func(spec processes.Spec) bool { return spec.Name == status.Name })
	})
}

// Close stops the workers of StartWorkers that Apply has not taken over.
func (r *Reload) Close() {
	for _, next := range r.rollouts {
		next.Close()
	}
	r.rollouts = nil
}
