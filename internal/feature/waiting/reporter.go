package waiting

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	reportInterval = 500 * time.Millisecond
	// freshFor is the age beyond which a report's engine counts as gone.
	freshFor = 5 * reportInterval
	// listLifetime is how long an EventWaiters holds. The engine repeats it unless a store delays it.
	listLifetime = time.Second
)

// reporter stores the reports of one engine. It writes only while jobs wait.
type reporter struct {
	stream         *writer.Stream
	process, owner string
	feature        *Feature

	mu       sync.Mutex
	tally    tally
	waiters  []snapshot.Waiter
	listedAt time.Time
}

func (r *reporter) listen(ev *core.Event) {
	if len(ev.Waiters) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stream.Wake()
	if ev.Kind == eventkind.Waiters {
		r.waiters = ev.Waiters
		r.listedAt = ev.Time
		return
	}
	r.tally.add(ev.Waiters[0], ev.Time.Add(ev.Delay))
}

func (r *reporter) write(ctx context.Context) error {
	next := r.next(r.stream.IsClosing())
	if len(next.Groups) > 0 {
		r.stream.Wake()
	}
	store, _, err := r.feature.Stores.FleetStore()
	if err == nil {
		// The store logs errors. The next report replaces this one, and the last one expires.
		_ = store.WriteReport(ctx, topicOf(r.process), r.owner, next.lifetime(), next)
	}
	return nil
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
