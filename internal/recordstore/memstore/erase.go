package memstore

import (
	"context"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// EraseErrors implements recordstore.Backend.
func (s *Store) EraseErrors(_ context.Context, ids recordstore.IDSet) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids.EraseErrors(s.stream)
	return nil
}
