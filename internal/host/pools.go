package host

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// workerPools are the resident workers of one config.
type workerPools map[poolKey]*workerPool

// poolKey identifies an entry of a handlers section.
type poolKey struct{ process, pattern string }

func keyOf(entry config.Handler) poolKey {
	return poolKey{process: entry.Process, pattern: entry.Pattern}
}

type workerPool struct {
	// workers hides its type, whose methods would be linked into every program that has a Host.
	workers any
	entry   config.Handler
}

func workersOf(pool *workerPool) *builtin.WorkerPool { return pool.workers.(*builtin.WorkerPool) }

// usedBy returns the pools that run jobs of a process.
func (all workerPools) usedBy(cfg *config.Config, setup processes.Setup, spec processes.Spec) workerPools {
	view, err := setup.RegistryOf(spec.Name).View(spec.Types)
	if err != nil {
		return nil
	}
	used := workerPools{}
	for _, pattern := range view.Types() {
		entry, _ := FindHandler(cfg, spec.Name, pattern)
		if entry.Worker != nil {
			used[keyOf(entry)] = all[keyOf(entry)]
		}
	}
	return used
}

// poolFor returns the pool of a handler, which it adds to pools. That is the running pool if its
// settings are the same, so that a reload can replace its workers without restarting its processes.
func (h *Host) poolFor(entry config.Handler, pools workerPools) (*workerPool, error) {
	key := keyOf(entry)
	known := cmp.Or(pools[key], h.pools[key])
	if known != nil && reflect.DeepEqual(known.entry, entry) {
		pools[key] = known
		return known, nil
	}
	pool, err := h.newPool(entry, *entry.Worker)
	pools[key] = &workerPool{workers: pool, entry: entry}
	return pools[key], err
}

func (h *Host) newPool(entry config.Handler, cfg builtin.WorkerConfig) (*builtin.WorkerPool, error) {
	cfg.Logger = h.runner.Logger().With("handler", entry.Pattern)
	if entry.Process != "" {
		cfg.Logger = cfg.Logger.With("process", entry.Process)
	}
	cfg.Requests = workerRequests{host: h, entry: entry}
	cfg.ApplicationEnded = h.opts.ApplicationEnded
	return h.commands.WorkerPool(cfg)
}

// rollout is the new workers of one handler.
type rollout struct {
	*builtin.Rollout
	entry config.Handler
	trial bool // it only tests the code for child processes, which start their own workers
	// guards reports that the old workers are running, so a failure rejects the reload.
	guards bool
}

// StartWorkers starts the resident workers of the new config in dir, or in the working directory
// if dir is "", and waits until they are ready. The old workers take the jobs until Apply. It
// fails if workers that are running would be replaced by ones that cannot start. Call Close
// afterwards in either case.
func (r *Reload) StartWorkers(ctx context.Context, dir string) error {
	r.dir = dir
	for _, pool := range r.pools {
		if err := r.startRollout(pool, dir); err != nil {
			return err
		}
	}
	return awaitRollouts(ctx, r.rollouts)
}

func awaitRollouts(ctx context.Context, rollouts []rollout) error {
	for _, next := range rollouts {
		err := next.Wait(ctx)
		if err != nil && (next.guards || ctx.Err() != nil) {
			return fmt.Errorf("handler for %s: %w", next.entry, err)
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

func (r *Reload) startRollout(pool *workerPool, dir string) error {
	key := keyOf(pool.entry)
	users := slices.DeleteFunc(slices.Clone(r.setup.Specs), func(spec processes.Spec) bool {
		return r.pools.usedBy(r.config, r.setup, spec)[key] == nil
	})
	if len(users) == 0 {
		return nil
	}
	next := rollout{entry: pool.entry, guards: r.host.isServing(key, users)}
	next.trial = !slices.ContainsFunc(users, func(spec processes.Spec) bool { return spec.Isolation != supervision.IsolationOS })
	target := workersOf(pool)
	if next.trial {
		single := *pool.entry.Worker
		single.Count = 1
		var err error
		target, err = r.host.newPool(pool.entry, single)
		if err != nil {
			return err
		}
	}
	next.Rollout = target.Rollout(dir)
	r.rollouts = append(r.rollouts, next)
	return nil
}

// isServing reports whether a handler has workers, or one of the processes that use it is ready.
func (h *Host) isServing(key poolKey, users []processes.Spec) bool {
	if old := h.pools[key]; old != nil && workersOf(old).Available() {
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
