package processes

import (
	"context"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// subscriptionKeeper is a core.Source for which subscribing again is costly, as it is for a member of a Kafka group.
type subscriptionKeeper interface {
	// KeepSubscription lets the next Close leave the subscription open. The driver's next OpenSource for the same
	// process and replica takes it over, or ends it if its settings differ. release ends it if there was no such call.
	KeepSubscription() (release func())
}

// subscription carries the source of a replica over a reload. The zero value is ready for concurrent use.
type subscription struct {
	mu     sync.Mutex
	source subscriptionKeeper // the latest source; nil if it cannot be kept
	isKept bool               // the replica is stopping for a reload
	// release belongs to source if isKept is set. Before the first source opens, it belongs to that of the predecessor.
	release func()
}

// keep must be called before the replica is stopped.
func (s *subscription) keep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isKept = true
	if s.source != nil {
		s.release = s.source.KeepSubscription()
	}
}

// inherit takes over from a replica that has stopped.
func (s *subscription) inherit(old *subscription) {
	old.mu.Lock()
	defer old.mu.Unlock()
	s.release = old.release
	old.release = nil
}

// opened records a new source, which has replaced an inherited one.
func (s *subscription) opened(source core.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.source, _ = source.(subscriptionKeeper)
	s.release = nil
	if s.isKept && s.source != nil {
		s.release = s.source.KeepSubscription()
	}
}

// releaseUnused ends an inherited subscription that no engine has taken over, so that other hosts get its work.
func (s *subscription) releaseUnused() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.release != nil && !s.isKept {
		s.release()
		s.release = nil
	}
}

// subscribingDriver tells a subscription about the source that an engine opens.
type subscribingDriver struct {
	core.Driver
	subscription *subscription
}

// OpenSource implements core.Driver.
func (d subscribingDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	source, err := d.Driver.OpenSource(ctx, b, n)
	if err == nil {
		d.subscription.opened(source)
	}
	return source, err
}

// stopForReload stops the slot's process. Its replicas pass their subscriptions on to those of next, if these use the
// same driver. The caller holds controlMu.
func (m *Manager) stopForReload(s *slot, next *process) {
	m.mu.Lock()
	old := s.process
	m.mu.Unlock()
	var passing []*replica
	if old.endpoint == next.endpoint && next.spec.Isolation != supervision.IsolationOS {
		passing = old.replicas[:min(len(old.replicas), len(next.replicas))]
	}
	for _, r := range passing {
		r.subscription.keep()
	}
	m.stopSlot(s)
	for i, r := range passing {
		next.replicas[i].subscription.inherit(&r.subscription)
	}
}

// releaseSubscriptions is for a process that will start no further engine.
func (p *process) releaseSubscriptions() {
	for _, r := range p.replicas {
		r.subscription.releaseUnused()
	}
}
