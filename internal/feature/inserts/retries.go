package inserts

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// The pause after a failure grows between these bounds.
	minRetryDelay, maxRetryDelay = 200 * time.Millisecond, 5 * time.Second

	callTimeout = 20 * time.Second
)

// retries keeps a backoff for each subject that fails.
type retries struct {
	log      *slog.Logger
	failures map[subject]*failure
}

// subject is a transport, the held or other jobs of one of its processes, or the requests of a queue.
type subject struct {
	transport, process, requestsOf string
	held                           bool
}

type failure struct {
	count   int
	retryAt time.Time
	outage  warn.Outage
}

func newRetries(log *slog.Logger) *retries {
	return &retries{log: log, failures: map[subject]*failure{}}
}

// try makes a call unless its subject has just failed, so that one failure delays no other subject.
func (r *retries) try(ctx context.Context, s subject, call func(context.Context) error) {
	last := cmp.Or(r.failures[s], new(failure))
	r.failures[s] = last
	if time.Now().Before(last.retryAt) {
		return
	}
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := call(limited)
	if err == nil {
		last.outage.Ended(r.log).Info("inserts.recovered", "transport", s.transport)
	}
	if err == nil || ctx.Err() != nil {
		last.count = 0
		return
	}
	last.outage.Failed(r.log).Warn("inserts.error", "transport", s.transport, "error", host.Masked(err))
	last.count++
	last.retryAt = time.Now().Add(backoff.Policy{First: minRetryDelay, Limit: maxRetryDelay}.Step(last.count))
}
