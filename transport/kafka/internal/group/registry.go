package group

import (
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// Registry tracks a driver's open sources, because Kafka does not know which records are in
// flight. The zero value is ready for concurrent use.
type Registry struct {
	sources sync.Map // a set of *Source
}

// Add tracks s until it is closed.
func (r *Registry) Add(s *Source) {
	r.sources.Store(s, nil)
	s.unregister = func() { r.sources.Delete(s) }
}

// Resume returns the source that a reload has suspended for this process and replica, or nil if there is none that
// suits cfg.
func (r *Registry) Resume(cfg *queue.Config, n core.Notices) *Source {
	for key := range r.sources.Range {
		s := key.(*Source)
		isPredecessor := s.cfg.Binding.Process == cfg.Binding.Process && s.cfg.Binding.Replica == cfg.Binding.Replica
		if isPredecessor && s.isSuspended.Swap(false) && s.resume(cfg, n) {
			return s
		}
	}
	return nil
}

// InFlight returns the number of records in flight for a topic and group. ok is false if they
// have no open source.
func (r *Registry) InFlight(cfg *queue.Config) (n int64, ok bool) {
	for key := range r.sources.Range {
		if s := key.(*Source); s.cfg.Topic == cfg.Topic && s.cfg.Group == cfg.Group {
			s.mu.Lock()
			n, ok = n+int64(s.inFlight), true
			s.mu.Unlock()
		}
	}
	return n, ok
}
