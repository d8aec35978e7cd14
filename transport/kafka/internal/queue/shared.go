package queue

import (
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/idle"
)

// Shared holds the clients of all processes that have the same driver and login.
type Shared struct {
	Admin *cluster.Shared[*cluster.Admin]
	Idle  *cluster.Shared[*idle.Fetcher]
}

// NewShared returns clients that are opened on first use.
func NewShared(config *cluster.Config) *Shared {
	return &Shared{
		Admin: cluster.NewShared(config.OpenAdmin),
		Idle:  cluster.NewShared(func() (*idle.Fetcher, error) { return idle.Open(config) }),
	}
}

// Close closes the clients, each as soon as it has no user.
func (s *Shared) Close() {
	s.Admin.Close()
	s.Idle.Close()
}
