package delay

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// One poll examines up to sharedPages pages of another program's delay set. Jobs of other queues may
// pile up in it, so the next poll continues where this one has stopped.
const (
	sharedPage  = 50
	sharedPages = 100
)

// runShared polls Keys.SharedDelay until ctx ends.
func (p *Promoter) runShared(ctx context.Context) {
	var rank int64
	for {
		var err error
		rank, err = p.promoteShared(ctx, rank)
		if ctx.Err() != nil {
			return
		}
		p.Health.Report(health.PromoteShared, err)
		if !wait.Sleep(ctx, p.Poll) {
			return
		}
	}
}

// promoteShared promotes due jobs from a rank on, and returns the rank for the next call.
func (p *Promoter) promoteShared(ctx context.Context, rank int64) (next int64, err error) {
	k := p.Queue.Keys
	keys := append([]string{k.SharedDelay}, k.Lists...)
	for range sharedPages {
		rank, err = script.PromoteShared.Run(ctx, p.Queue.Client(), keys, rank, sharedPage, k.SharedRoutes, k.Ready).Int64()
		if err != nil || rank < 0 {
			return 0, p.Queue.Wrap("promote from "+k.SharedDelay, err)
		}
	}
	return rank, nil
}
