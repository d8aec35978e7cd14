package state

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/mask"
	"github.com/goconsumer/consumer/internal/wait"
)

const (
	// leaseTime is how long a key stays blocked after its owner has crashed.
	leaseTime = 15 * time.Second
	// maxHold is how long a job waits in its slot before it returns to the broker. It also
	// bounds what waiting adds to a graceful shutdown or a Kafka rebalance.
	maxHold = 5 * time.Second
	// retryDelay is when a job returns that found its key leased or the store down.
	retryDelay = time.Second
)

// Guard creates the middleware and the publish interceptor of one process.
type Guard struct {
	Store   Store
	Process string
	Logger  *slog.Logger

	failing atomic.Bool // the last store call failed
}

// persist calls the store until it succeeds, ctx ends or maxHold has passed. Waiting in
// the slot keeps an outage from cycling the whole backlog through the broker.
func (g *Guard) persist(ctx context.Context, call func() error) error {
	for start := time.Now(); ; {
		err := call()
		if ctx.Err() == nil {
			g.report(err)
		}
		if err == nil || time.Since(start) >= maxHold || !wait.Sleep(ctx, 250*time.Millisecond) {
			return err
		}
	}
}

// report logs the start and the end of an outage.
func (g *Guard) report(err error) {
	switch was := g.failing.Swap(err != nil); {
	case err != nil && !was:
		g.Logger.Error("state.unavailable", "process", g.Process, "error", mask.URL(err.Error()))
	case err == nil && was:
		g.Logger.Info("state.available", "process", g.Process)
	}
}

// KeepAlive renews leases until ctx ends or stop is called.
func KeepAlive(ctx context.Context, store Store, lease time.Duration, claims ...Claim) (stop func()) {
	return wait.Every(ctx, lease/3, func() {
		_, _ = store.Acquire(ctx, lease, claims...) // the next renewal is still in time
	})
}

// finish records the outcome of claims, also after ctx has ended. The work is already
// done, so a failure is only logged and the leases expire.
func (g *Guard) finish(ctx context.Context, claims ...Claim) {
	ctx, cancel := wait.WithGrace(ctx, 500*time.Millisecond, 2*maxHold)
	defer cancel()
	if err := g.persist(ctx, func() error { return g.Store.Finish(ctx, claims...) }); err != nil {
		g.Logger.Warn("state.not_recorded", "process", g.Process, "jobId", claims[0].JobID, "jobs", len(claims), "error", mask.URL(err.Error()))
	}
}

// Unavailable returns a handler that makes every job wait, as during an outage.
func (g *Guard) Unavailable(cause error) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		defer core.SuspendTimeout(ctx)()
		return core.Postpone(retryDelay, g.persist(ctx, func() error { return cause }))
	}
}
