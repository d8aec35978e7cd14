package memstore

import (
	"context"
	"maps"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
)

func (s *Store) updateStale(change *recordstore.Change) {
	for _, m := range change.StaleRemoved {
		delete(s.stale[m.Process], m.Name)
		if len(s.stale[m.Process]) == 0 {
			delete(s.stale, m.Process)
		}
	}
	for _, m := range change.StaleAdded {
		if s.stale[m.Process] == nil {
			s.stale[m.Process] = map[string]int64{}
		}
		s.stale[m.Process][m.Name] = m.Due
	}
}

// CountStale implements recordstore.Backend.
func (s *Store) CountStale(_ context.Context, process string, now time.Time) (due, delayed int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.stale[process] {
		if at <= now.UnixMilli() {
			due++
		}
	}
	return due, int64(len(s.stale[process])) - due, nil
}

// ForgetStale implements recordstore.Backend.
func (s *Store) ForgetStale(_ context.Context, process string, before time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.stale[process], func(_ string, at int64) bool { return at <= before.UnixMilli() })
	return nil
}
