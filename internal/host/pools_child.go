package host

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/workdir"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// childRefreshMargin is how much longer than boot_timeout a reload waits for a child process.
const childRefreshMargin = 10 * time.Second

// replaceWorkersOfChildren loads the new code in the child processes that Apply has left running.
func (r *Reload) replaceWorkersOfChildren(changes supervision.Changes) {
	fresh := slices.Concat(changes.Started, changes.Restarted)
	var all sync.WaitGroup
	for _, spec := range r.setup.Specs {
		pools := r.pools.usedBy(r.config, r.setup, spec)
		if len(pools) == 0 || spec.Isolation != supervision.IsolationOS || slices.Contains(fresh, spec.Name) {
			continue
		}
		var boot time.Duration
		for _, pool := range pools {
			boot = max(boot, pool.entry.Worker.BootTimeout)
		}
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), boot+childRefreshMargin)
			defer cancel()
			r.host.manager.RefreshChildren(ctx, spec.Name, r.dir)
		})
	}
	all.Wait()
}

// replaceOwnWorkers is a child process's part of a reload. The old workers take the jobs until all
// new ones are ready, and stay if one cannot start.
func (h *Host) replaceOwnWorkers(ctx context.Context, dir string) {
	var rollouts []rollout
	for _, pool := range h.pools {
		next := rollout{entry: pool.entry, guards: workersOf(pool).Available(), Rollout: workersOf(pool).Rollout(dir)}
		defer next.Close()
		rollouts = append(rollouts, next)
	}
	err := awaitRollouts(ctx, rollouts)
	if err == nil {
		err = workdir.Enter(dir, func() error { return nil })
	}
	if err == nil {
		commitRollouts(rollouts)
	} else if ctx.Err() == nil {
		h.runner.Logger().Error("worker.reload_failed", "error", Masked(err), "fix", "send SIGHUP again; this replica keeps its old workers")
	}
}
