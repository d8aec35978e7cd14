package group

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// A reload replaces a process's engine. If its source left the group and joined again, the host would get no job
// until the rebalance ends, and with the classic protocol that waits for the session of every crashed member. So the
// source is suspended between the two engines. It keeps its partitions and buffers, and dispatches nothing.

// KeepSubscription makes the next Close suspend the source, if that has no unsettled job. The process manager calls it.
// release closes the source unless Registry.Resume has taken it.
func (s *Source) KeepSubscription() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keeps = true
	return func() {
		if s.isSuspended.Swap(false) {
			s.leaveSuspended()
		}
	}
}

// suspend reports whether it has detached the source from its engine.
func (s *Source) suspend() bool {
	s.mu.Lock()
	awaitsCommit := slices.ContainsFunc(s.lanes, func(p *partition) bool { return len(p.callbacks) > 0 })
	suspends := s.keeps && s.inFlight == 0 && !awaitsCommit && s.fatal == nil && !s.closed.Load()
	s.keeps = false
	s.stopped = true
	s.mu.Unlock()
	if suspends {
		s.engine.attach(nil)
		s.isSuspended.Store(true)
	}
	return suspends
}

func (s *Source) leaveSuspended() {
	ctx, cancel := context.WithTimeout(context.Background(), CommitTimeout)
	defer cancel()
	if err := s.leave(ctx); err != nil {
		s.log.Warn("kafka.leave", "group", s.cfg.ConsumerGroup(), "error", err)
	}
}

// resume attaches a suspended source to a new engine. If that has another subscription, it closes the source instead.
func (s *Source) resume(cfg *queue.Config, n core.Notices) bool {
	if !reflect.DeepEqual(s.cfg.Subscription, cfg.Subscription) {
		s.leaveSuspended()
		return false
	}
	s.reloaded.Store(cfg)
	s.engine.attach(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = false
	for _, p := range s.lanes {
		p.lanePaused = false
		p.resumeIfRoom()
	}
	notify.Wake(s.jobMember.wakePoll)
	return true
}

// latest returns the config of the current engine, for the settings that are not part of queue.Config.Subscription.
func (s *Source) latest() *queue.Config {
	if cfg := s.reloaded.Load(); cfg != nil {
		return cfg
	}
	return s.cfg
}

// engineNotices passes a source's notices to its current engine, if it has one.
type engineNotices struct {
	engine atomic.Pointer[core.Notices]

	mu     sync.Mutex // keeps the calls of State in order
	status *core.Status
}

// attach replaces the engine, and tells it the source's status. n may be nil.
func (e *engineNotices) attach(n core.Notices) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.engine.Store(&n)
	if n != nil && e.status != nil {
		n.State(*e.status)
	}
}

// State implements core.Notices.
func (e *engineNotices) State(status core.Status) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status = &status
	if n := *e.engine.Load(); n != nil {
		n.State(status)
	}
}

// Event implements core.Notices.
func (e *engineNotices) Event(event *core.Event) {
	if n := *e.engine.Load(); n != nil {
		n.Event(event)
	}
}

// Revoking implements core.Notices.
func (e *engineNotices) Revoking(lanes []core.Lane, until time.Time) <-chan struct{} {
	if n := *e.engine.Load(); n != nil {
		return n.Revoking(lanes, until)
	}
	drained := make(chan struct{})
	close(drained)
	return drained
}
