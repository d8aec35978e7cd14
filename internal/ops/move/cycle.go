package move

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
)

// queueAddress identifies the main queue of a process from the config alone.
func queueAddress(connections *host.Connections, process *config.Process) string {
	queue := process.Queue
	if objects, _ := describe.Topology(connections, process.Name); len(objects) > 0 {
		queue = objects[0].Name // includes any key prefix
	}
	endpoint, _ := host.FindEndpoint(connections.Config(), process.Transport)
	server := endpoint.Name + " " + endpoint.URL
	if u, err := url.Parse(endpoint.URL); err == nil && !brokerops.IsEmbedded(endpoint.URL) {
		server = u.Scheme + strings.Replace(u.Host, "localhost", "127.0.0.1", 1) + strings.TrimRight(strings.TrimSuffix(u.Path, "/0"), "/") + "?" + u.RawQuery
	}
	return server + " " + queue
}

// cycleRounds is how often a job must return before a move stops. A single return may be
// a duplicate from an earlier crash.
const cycleRounds = 3

// cycleDetector notices that moved jobs return to the source, which happens when two URLs
// name one server. A nil detector notices nothing.
type cycleDetector struct {
	backlog int // jobs that were waiting at the start and are not moved yet
	// returns watches the first job id of each batch beyond the backlog, and counts the batches that have it.
	returns map[string]int
}

// newCycleDetector returns nil if the source and the target cannot be one queue.
func (m *move) newCycleDetector(ctx context.Context) *cycleDetector {
	if m.from.Family != m.to.Family {
		return nil
	}
	dryRun := move{deps: m.deps, from: m.from}
	// If the count fails, the backlog is 0 and every batch is checked.
	_ = dryRun.count(ctx)
	// The count may be an estimate. Jobs that share an id must not look like a cycle because it is too low.
	backlog := dryRun.report.Total()
	return &cycleDetector{backlog: backlog + backlog/2, returns: map[string]int{}}
}

// cycles records a batch and reports whether its jobs keep returning.
func (c *cycleDetector) cycles(ids []string) bool {
	if c == nil || len(ids) == 0 {
		return false
	}
	c.backlog -= len(ids)
	if c.backlog >= 0 {
		return false
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if n, watched := c.returns[id]; n == cycleRounds {
			return true
		} else if watched || id == ids[0] {
			c.returns[id]++
		}
	}
	return false
}
