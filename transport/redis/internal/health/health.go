// Package health reports to the engine whether a source is ready or paused.
package health

import (
	"cmp"
	"context"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// Component is a part of a source that fails independently of the others.
type Component uint8

const (
	Fetch Component = iota
	Lease
	Promote
	PromoteShared
	Intake
	components
)

// Reporter combines the components' results into one status. It is safe for concurrent use.
type Reporter struct {
	core.Notices
	queue *broker.Queue

	pauseWatch *broker.Watch
	recheck    chan struct{} // capacity 1

	mu     sync.Mutex // held during Notices.State, so that statuses arrive in order
	errs   [components]error
	paused bool
	last   core.Status // the zero value differs from every real status
}

// NewReporter returns a reporter, which the caller closes.
func NewReporter(n core.Notices, q *broker.Queue) *Reporter {
	return &Reporter{Notices: n, queue: q, pauseWatch: q.NewWatch(q.Keys.Slot), recheck: make(chan struct{}, 1)}
}

// Close stops watching the pause key.
func (r *Reporter) Close() { r.pauseWatch.Close() }

// Report records the latest result of a component.
func (r *Reporter) Report(c Component, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs[c] = err
	r.notifyLocked()
}

// IsReady reports whether the latest results of all components were successes.
func (r *Reporter) IsReady() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or(r.errs[:]...) == nil
}

// RecheckPause makes FollowPause call RefreshPaused. It does not block.
func (r *Reporter) RecheckPause() { notify.Wake(r.recheck) }

// FollowPause also calls RefreshPaused whenever the server reports a change. It runs until ctx ends.
func (r *Reporter) FollowPause(ctx context.Context) {
	for {
		select {
		case <-r.pauseWatch.Changed():
		case <-r.recheck:
		case <-ctx.Done():
			return
		}
		r.RefreshPaused(ctx)
	}
}

// RefreshPaused reads the queue's pause key if it may have changed. After an error the last value
// stays, and lease renewal reports the outage. It must not run beside FollowPause.
func (r *Reporter) RefreshPaused(ctx context.Context) {
	if r.pauseWatch.Quiet() {
		return
	}
	n, err := r.pauseWatch.Arm(ctx, r.queue.Keys.Paused)
	if err != nil {
		n, err = r.queue.Client().Exists(ctx, r.queue.Keys.Paused).Result()
	}
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paused = n > 0
	r.notifyLocked()
}

func (r *Reporter) notifyLocked() {
	status := core.Status{Ready: true, Paused: r.paused}
	if err := cmp.Or(r.errs[:]...); err != nil {
		status.Ready = false
		status.Reason = "queue " + r.queue.Binding.Queue + ": " + err.Error()
	}
	if status != r.last {
		r.last = status
		r.State(status)
	}
}
