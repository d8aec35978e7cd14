package tracking

import (
	"context"
	"maps"
	"time"
)

func (s *memoryStore) updateStale(before, after []staleMessage) {
	var changes staleChanges
	changes.compare(before, after)
	for _, m := range changes.removed {
		if delete(s.stale[m.process], m.name); len(s.stale[m.process]) == 0 {
			delete(s.stale, m.process)
		}
	}
	for _, m := range changes.added {
		if s.stale[m.process] == nil {
			s.stale[m.process] = map[string]int64{}
		}
		s.stale[m.process][m.name] = m.due
	}
}

func (s *memoryStore) countStale(_ context.Context, process string, now time.Time) (due, delayed int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.stale[process] {
		if at <= now.UnixMilli() {
			due++
		}
	}
	return due, int64(len(s.stale[process])) - due, nil
}

func (s *memoryStore) forgetStale(_ context.Context, process string, before time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.stale[process], func(_ string, at int64) bool { return at <= before.UnixMilli() })
	return nil
}
