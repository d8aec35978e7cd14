package fleet

import (
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/tracking"
)

// hold pauses the processes whose pause would be an override, until the host has read the overrides.
// Otherwise a host that starts during an outage of the store would run the jobs of a paused process.
func (a *agent) hold() {
	cfg := a.feature.Config()
	if cfg.Tracking != nil && cfg.Tracking.Options.OnOutage == tracking.OutageRun {
		return
	}
	held := map[string]supervision.Override{}
	for _, process := range cfg.Processes {
		// The servers that can hold stores keep the pause with the queue.
		if !process.Traits.HostsStores && !process.Traits.HostsTables {
			held[process.Name] = supervision.Override{Paused: true}
		}
	}
	a.feature.Runner.Host().Manager().SetOverrides(held)
	a.isHolding.Store(len(held) > 0)
}

// release ends hold. The caller holds polling.
func (a *agent) release() {
	if a.isHolding.Swap(false) {
		a.feature.Runner.Host().Manager().SetOverrides(a.known.overrides)
	}
}
