package waiting

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	reportInterval = 500 * time.Millisecond
	// freshFor is the age beyond which a report's engine counts as gone.
	freshFor = 5 * reportInterval
	// listLifetime is how long an EventWaiters holds. The engine repeats it unless a store delays it.
	listLifetime = time.Second
)

// reporter stores the reports of one engine. Its loop runs only while jobs wait.
type reporter struct {
	loops          *wait.Loops
	process, owner string
	service        *host.Service

	mu       sync.Mutex
	tally    tally // nil unless the loop runs
	waiters  []core.Waiter
	listedAt time.Time
}

func (r *reporter) listen(ev *core.Event) {
	if len(ev.Waiters) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tally == nil {
		r.tally = tally{}
		r.loops.Start(r.run)
	}
	if ev.Kind == core.EventWaiters {
		r.waiters = ev.Waiters
		r.listedAt = ev.Time
		return
	}
	r.tally.add(ev.Waiters[0], ev.Time.Add(ev.Delay))
}

func (r *reporter) run(ctx context.Context, closing <-chan struct{}) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for closed := false; !closed; {
		select {
		case <-ticker.C:
		case <-closing:
			closed = true
		}
		next := r.next(closed)
		if store, _, err := r.service.FleetStore(); err == nil {
			_ = store.WriteReport(ctx, topicOf(r.process), r.owner, next.lifetime(), next) // the store logs errors, and the next report replaces this one
		}
		if len(next.Groups) == 0 && r.stop() {
			return
		}
	}
}

func (r *reporter) next(closed bool) report {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if closed || now.Sub(r.listedAt) > listLifetime {
		r.waiters = nil
	}
	return r.tally.report(r.waiters, now)
}

// stop reports whether the loop may end, because no job has begun to wait since the last report.
func (r *reporter) stop() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.tally) > 0 || len(r.waiters) > 0 {
		return false
	}
	r.tally = nil
	return true
}
