package schedule

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
)

// No tick is published while its process is paused. Hosts store the latest time at which they have seen the pause,
// and afterwards the ticks up to that time count as missed.

const causePaused = "its process was paused"

var errProcessPaused = errors.New("the process is paused")

// processPauses follows the pauses of processes for all schedules of a host. A nil value knows none.
type processPauses struct {
	feature *Feature
	store   positionStore

	mu sync.Mutex
	// seenAt has the time at which this host last found each process paused.
	seenAt map[string]time.Time
}

// check returns errProcessPaused, or else the time until which the process was last paused.
func (p *processPauses) check(ctx context.Context, process string) (pausedUntil time.Time, _ error) {
	if p == nil {
		return time.Time{}, nil
	}
	p.mu.Lock()
	isKnown := time.Since(p.seenAt[process]) < pollInterval/2
	p.mu.Unlock()
	if isKnown {
		return time.Time{}, errProcessPaused
	}
	key := state.Key("schedule", process, "") + ":process-paused"
	stored, err := p.store.advance(ctx, key, 0)
	if err != nil || !isProcessPaused(ctx, p.feature, process) {
		return fromMillis(stored.value), err
	}
	_, err = p.store.advance(ctx, key, stored.now.UnixMilli())
	if err != nil {
		return time.Time{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seenAt[process] = time.Now()
	return time.Time{}, errProcessPaused
}

// isProcessPaused asks no server about a process that fetches jobs on this host.
func isProcessPaused(ctx context.Context, f *Feature, process string) bool {
	fetches := func(p processes.ProcessStatus) bool { return p.Name == process && p.State == supervision.StateRunning }
	if f.Runner.Host() != nil && slices.ContainsFunc(f.Runner.Host().Manager().Status(), fetches) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, host.SampleTimeout)
	defer cancel()
	return f.Fleet.IsPaused(ctx, process)
}
