package delay

import (
	"context"

	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// One poll examines up to sharedPages pages of another program's delay set. Jobs of other queues may
// pile up in it, so the next poll continues where this one has stopped.
const (
	sharedPage  = 100
	sharedPages = 100
)

// promoteShared promotes the due jobs of Keys.SharedDelay, if there is one.
func (p *Promoter) promoteShared(ctx context.Context) error {
	k := p.Queue.Keys
	if k.SharedDelay == "" {
		return nil
	}
	keys := append([]string{k.SharedDelay}, k.Lists...)
	for range sharedPages {
		next, err := script.PromoteShared.Run(ctx, p.Queue.Client(), keys, p.sharedRank, sharedPage, k.SharedRoutes, k.Ready).Int64()
		if err != nil {
			return p.Queue.Wrap("promote from "+k.SharedDelay, err)
		}
		p.sharedRank = max(next, 0)
		if next < 0 {
			break
		}
	}
	return nil
}
