package processes

import (
	"context"
	"sync"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// RefreshChildren makes the running children of a process with isolation: os call the function
// that they gave to [Link.OnRefresh]. It waits until each has returned from it or exited, or until
// ctx ends. Calls for one process must not overlap.
func (m *Manager) RefreshChildren(ctx context.Context, process, dir string) {
	var all sync.WaitGroup
	for _, p := range m.current() {
		for _, r := range p.replicas {
			if c, ok := r.current().(*child); ok && p.spec.Name == process {
				all.Go(func() { c.refresh(ctx, dir) })
			}
		}
	}
	all.Wait()
}

// OnRefresh sets the function that [Manager.RefreshChildren] calls, in one goroutine at a time.
// Its context ends when the child stops. Call OnRefresh before Serve.
func (l *Link) OnRefresh(refresh func(ctx context.Context, dir string)) { l.onRefresh = refresh }

// refreshes matches a child's answers to the requests, one of which may have been abandoned.
type refreshes struct {
	asked, answered int           // guarded by child.mu
	changed         chan struct{} // capacity 1
}

func (c *child) refresh(ctx context.Context, dir string) {
	c.mu.Lock()
	c.refreshes.asked++
	c.mu.Unlock()
	c.send(command{Op: opRefresh, Dir: dir})
	for c.isRefreshing() {
		select {
		case <-c.refreshes.changed:
		case <-c.finished:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (c *child) isRefreshing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refreshes.answered < c.refreshes.asked
}

func (r *refreshes) answerLocked() {
	r.answered++
	notify.Wake(r.changed)
}

// refreshAfter answers a request in the background, once previous is closed. The returned channel
// is closed after the answer.
func (l *Link) refreshAfter(ctx context.Context, previous <-chan struct{}, dir string) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		if l.onRefresh != nil {
			l.onRefresh(ctx, dir)
		}
		_ = l.reports.send(&report{Refreshed: true}) // readCommands detects a dead parent
	}()
	return done
}
