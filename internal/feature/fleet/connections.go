package fleet

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
)

// connections covers the servers that cannot tell whose connections they have.
func (a *agent) connections(statuses []processes.ProcessStatus) map[string]int {
	isHosted := func(p *config.Process) bool {
		return p.Traits.HostsStores && slices.ContainsFunc(statuses, func(s processes.ProcessStatus) bool { return s.Name == p.Name })
	}
	open := map[string]int{}
	for name, driver := range a.feature.Stores.ServersOf(isHosted) {
		if meter := connlimit.MeterOf(driver); meter != nil {
			open[name] = meter.Open()
		}
	}
	return open
}

// ReadConnections sums what the live hosts report, by transport. It is empty if the store fails.
func (f *Feature) ReadConnections(ctx context.Context) map[string]int {
	current, _ := f.readSnapshot(ctx)
	open := map[string]int{}
	for _, h := range current.hosts {
		if h.Health == HealthLost {
			continue
		}
		for transport, n := range h.Connections {
			open[transport] += n
		}
	}
	return open
}
