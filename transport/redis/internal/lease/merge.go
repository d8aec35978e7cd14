package lease

import (
	"context"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// mergeUnread moves the jobs of the priority lists that this worker does not read to the normal list. Urgent ones
// go to its front, so that they stay urgent for the workers that have levels.
func (m *Manager) mergeUnread(ctx context.Context) error {
	counts, err := m.q.CountUnread(ctx)
	if err != nil {
		return err
	}
	k := m.q.Keys
	normal := k.Lists[k.ListFor(core.PriorityNormal)-1]
	for _, list := range slices.Backward(k.Unread()) {
		toFront := !strings.HasSuffix(list, core.PriorityLow.String())
		// The count bounds the work, so a fast publisher cannot keep this worker from recovering jobs.
		for left := counts[list]; left > 0; {
			moved, err := script.MergeList.Run(ctx, m.q.Client(), []string{list, normal}, script.MaxBatch, toFront).Int64()
			if err != nil {
				return m.q.Wrap("requeue the jobs of "+list, err)
			}
			if moved == 0 {
				break
			}
			left -= moved
		}
	}
	return nil
}
