package rest

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
)

// statusInterval is how long all clients share the result of one check.
const statusInterval = 2 * time.Second

type statusCache struct {
	mu      sync.Mutex
	last    status.Summary
	isStale bool
}

// watchGap is the longest time between two checks that counts as watching a problem without a break.
const watchGap = 2 * time.Minute

type silenceRequest struct {
	ID    string `json:"id" minLength:"1" doc:"That of the incident, or of any of its problems. For a planned one, the start of an id, such as no_worker:orders."`
	ForMs int64  `json:"for_ms" minimum:"0" maximum:"2592000000" doc:"0 lifts the silence."`
}

type silenceInput struct{ Body silenceRequest }

func addStatus(a *API) {
	handle(a, operation("GET /status", "get-status", "List the problems that need an operator"), a.monitor.status)
	handle(a, operation("POST /status/silence", "silence-incident", "Stop the posts about an incident for a time"), a.monitor.silence)
}

func (m *monitor) silence(ctx context.Context, in *silenceInput) (status.Incident, error) {
	incident, err := webhook.Silence(ctx, m.service.ForWebhook(), in.Body.ID, time.Duration(in.Body.ForMs)*time.Millisecond)
	cache := &m.sampler.status
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.isStale = true
	return incident, err
}

// replace dates each problem no later than the check in which this server first saw it.
func (c *statusCache) replace(next status.Summary) {
	known := map[string]time.Time{}
	if next.At.Sub(c.last.At) <= watchGap {
		for _, p := range c.last.Problems {
			known[p.ID] = p.Since
		}
	}
	c.isStale = false
	c.last = status.Amend(next, func(problems []status.Problem) {
		for i, p := range problems {
			problems[i].Since = status.Earlier(p.Since, cmp.Or(known[p.ID], next.At))
		}
	})
}

func (m *monitor) status(ctx context.Context, _ *none) (status.Summary, error) {
	cache := &m.sampler.status
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.isStale || time.Since(cache.last.At) >= statusInterval {
		// A client that leaves must not spoil the result for the others.
		ctx = context.WithoutCancel(ctx)
		cache.replace(webhook.Annotate(ctx, m.service.Stores, status.Check(ctx, m.service.ForStatus(), m.sampledStats)))
	}
	return cache.last, nil
}

func (m *monitor) sampledStats(ctx context.Context) (all []observe.ProcessStats) {
	for _, queue := range m.sample(ctx).Processes {
		all = append(all, queue.ProcessStats)
	}
	return all
}
