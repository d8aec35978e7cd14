package lease

import (
	"context"

	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// unfile returns the jobs that are filed under keys to the ready lists. A worker without keys calls it when the
// last keyed one has gone. It stops if one registers, because that would file the jobs again.
func (m *Manager) unfile(ctx context.Context) error {
	k := m.q.Keys
	for {
		left, err := script.UnfileKeys.Run(ctx, m.q.Client(), k.Groups.After(k.Lists...), k.ScriptRoutes()).Int()
		if err != nil || left == 0 {
			return m.q.Wrap("requeue the jobs that wait under keys", err)
		}
		ids, err := m.q.Client().ZRange(ctx, k.Leases, 0, -1).Result()
		if err != nil || k.HasKeyedConsumer(ids) {
			return m.q.Wrap("list the consumers of "+m.q.Binding.Queue, err)
		}
	}
}
