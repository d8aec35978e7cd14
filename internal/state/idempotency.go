package state

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/duplicate"
)

var errRunning = errors.New("a job with the same idempotency key is running")

// Idempotency discards a job whose key has succeeded within ttl, and postpones one whose
// key is running.
func (g *Guard) Idempotency(ttl time.Duration) core.Middleware {
	return func(next core.Handler) core.Handler {
		return func(ctx context.Context, job *core.Job) error {
			key := cmp.Or(metaText(job, "idempotencyKey"), job.ID)
			claim := Claim{Key: Key("idempotency", g.Process, key), Owner: rand.Text(), JobID: job.ID}
			if err := g.claimRun(ctx, claim); err != nil {
				return err
			}
			// Renewal ends with ctx, so a stuck handler does not block its own retry for ever.
			stop := KeepAlive(ctx, g.Store, leaseTime, claim)
			defer func() { // also after a panic
				defer core.SuspendTimeout(ctx)()
				stop()
				g.finish(ctx, claim)
			}()
			err := next(ctx, job)
			if core.ResultOf(err).Status == core.StatusSuccess {
				claim.TTL = ttl
			}
			return err
		}
	}
}

// claimRun returns nil if the job may run, and otherwise its result.
func (g *Guard) claimRun(ctx context.Context, claim Claim) error {
	defer core.SuspendTimeout(ctx)()
	var statuses []Status
	err := g.persist(ctx, func() (err error) {
		statuses, err = g.Store.Acquire(ctx, leaseTime, claim)
		return err
	})
	switch {
	case err != nil:
		return core.Postpone(retryDelay, err)
	case statuses[0].Done:
		return core.Discard(errors.New(duplicate.Of(statuses[0].JobID)))
	case !statuses[0].Acquired:
		return core.Postpone(retryDelay, errRunning)
	}
	return nil
}
