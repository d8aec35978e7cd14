package memstore

import (
	"context"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// EraseErrors implements storage.Backend.
func (s *Store) EraseErrors(_ context.Context, ids storage.IDSet) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids.EraseErrors(s.stream)
	return nil
}
