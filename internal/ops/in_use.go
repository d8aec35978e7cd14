package ops

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// rosterTimeout bounds the wait for a state store that hangs.
const rosterTimeout = 3 * time.Second

// Roster lists the workers of the live hosts.
type Roster interface {
	ReadWorkers(context.Context) (workers []fleet.Worker, seesAll bool)
}

// ProcessesInUse returns the enabled processes, and the disabled ones that a live host is known to run.
// The broker of any other process may not exist.
func ProcessesInUse(ctx context.Context, cfg *config.Config, hosts Roster) []*config.Process {
	all := slices.Clone(cfg.Processes)
	if !slices.ContainsFunc(all, func(p *config.Process) bool { return !p.Enabled }) {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	workers, _ := hosts.ReadWorkers(ctx)
	return slices.DeleteFunc(all, func(p *config.Process) bool {
		isRun := slices.ContainsFunc(workers, func(w fleet.Worker) bool { return w.Process == p.Name })
		return !p.Enabled && !isRun
	})
}

// CountTimeout keeps a slow tracking store from delaying the broker's counts.
const CountTimeout = time.Second
