package state

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/wait"
)

var errThrottled = errors.New("rate limit reached")

// RateLimit spaces the starts of jobs evenly across all hosts.
func (g *Guard) RateLimit(limit config.RateLimit) core.Middleware {
	rate := rateOf(limit)
	// With the interval in the key, a new limit does not wait for start times of the old one.
	scope := fmt.Sprintf("%s:%d", g.Process, rate.Interval)
	return func(next core.Handler) core.Handler {
		return func(ctx context.Context, job *core.Job) error {
			if err := g.awaitTurn(ctx, Key("rate", scope, bucketOf(job, limit.By)), rate); err != nil {
				return err
			}
			if deadline, set := job.Meta.Deadline(); set && time.Now().After(deadline) {
				return core.Postpone(0, errThrottled) // the engine expires it when it returns
			}
			return next(ctx, job)
		}
	}
}

func rateOf(limit config.RateLimit) Rate {
	interval := limit.Per / time.Duration(limit.Limit)
	burst := time.Duration(max(limit.Burst-1, 0)) * interval
	if limit.By == "" { // the tolerance makes up for timers that fire late
		return Rate{Interval: interval, Tolerance: burst + 20*time.Millisecond, MaxWait: maxHold}
	}
	// Jobs of one key must not occupy slots that another key could use, so they wait at
	// the broker. The tolerance makes up for brokers that return them late.
	return Rate{Interval: interval, Tolerance: burst + max(200*time.Millisecond, interval/20)}
}

func bucketOf(job *core.Job, by string) string {
	switch by {
	case "":
		return ""
	case "type":
		return job.Type
	}
	return metaText(job, strings.TrimPrefix(by, "meta."))
}

// awaitTurn returns nil when the job may start, and otherwise its result.
func (g *Guard) awaitTurn(ctx context.Context, key string, rate Rate) error {
	defer core.SuspendTimeout(ctx)()
	var delay time.Duration
	var reserved bool
	err := g.persist(ctx, func() (err error) {
		delay, reserved, err = g.Store.Reserve(ctx, key, rate)
		return err
	})
	if err != nil {
		return core.Postpone(retryDelay, err)
	}
	// A refused job also holds its slot for MaxWait. The next job would be refused too,
	// and the whole backlog would move to the delay queue.
	held := min(delay, rate.MaxWait)
	if !wait.Sleep(ctx, held) {
		return core.Postpone(0, context.Cause(ctx))
	}
	if !reserved {
		return core.Postpone(delay-held, errThrottled)
	}
	return nil
}
