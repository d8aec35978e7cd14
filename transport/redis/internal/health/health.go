// Package health reports to the engine whether a source is ready or paused.
package health

import (
	"cmp"
	"context"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// Component is a part of a source that fails independently of the others.
type Component uint8

const (
	Fetch Component = iota
	Lease
	Promote
	PromoteShared
	components
)

// Reporter combines the components' results into one status. It is safe for concurrent use.
type Reporter struct {
	core.Notices
	Queue *broker.Queue

	mu     sync.Mutex // held during Notices.State, so that statuses arrive in order
	errs   [components]error
	paused bool
	last   core.Status // the zero value differs from every real status
}

// Report records the latest result of a component.
func (r *Reporter) Report(c Component, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs[c] = err
	r.notifyLocked()
}

// RefreshPaused reads the queue's pause key. After an error the last value stays, and
// lease renewal reports the outage.
func (r *Reporter) RefreshPaused(ctx context.Context) {
	if n, err := r.Queue.Client().Exists(ctx, r.Queue.Keys.Paused).Result(); err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.paused = n > 0
		r.notifyLocked()
	}
}

func (r *Reporter) notifyLocked() {
	status := core.Status{Ready: true, Paused: r.paused}
	if err := cmp.Or(r.errs[:]...); err != nil {
		status.Ready, status.Reason = false, "queue "+r.Queue.Binding.Queue+": "+err.Error()
	}
	if status != r.last {
		r.last = status
		r.State(status)
	}
}
