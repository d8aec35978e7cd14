package group

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// RetrySource is a Source that consumes only the retry topics, on behalf of a share
// group. The share consumer uses the same lock, in-flight count and wake-up channel, so that
// an isolated job runs alone across both. It calls TakeLocked and SettleOne instead of Receive
// and Settle.
type RetrySource struct {
	*Source
	Mu          *sync.Mutex
	Health      *health.Monitor
	WakeReceive chan struct{}
}

// NewRetrySource returns a source that is not connected yet.
func NewRetrySource(ctx context.Context, cfg *queue.Config, n core.Notices) RetrySource {
	s := newSource(ctx, cfg, n)
	s.notices = lanelessNotices{n, s}
	return RetrySource{Source: s, Mu: &s.mu, Health: s.health, WakeReceive: s.wakeReceive}
}

// Start starts the retry member. jobClient is refreshed when the job topic changes.
func (s RetrySource) Start(info topics.Info, jobClient *kgo.Client) error {
	return s.start(info, jobClient)
}

// AwaitJoin waits until the retry member has joined its group.
func (s RetrySource) AwaitJoin(ctx context.Context) error { return s.retryMember.awaitJoin(ctx) }

// Fail makes TakeLocked return an error that retrying cannot fix.
func (s RetrySource) Fail(err error) { s.fail(err) }

// TakeLocked dispatches up to limit due jobs. more is false if the caller must not add its own.
func (s RetrySource) TakeLocked(limit int) (ds []*core.Delivery, more bool, err error) {
	ds = s.takeLocked(limit)
	return ds, !s.stopped && s.fatal == nil && s.exclusive == nil, s.fatal
}

// BeginFlightLocked counts a record of the share group as in flight.
func (s RetrySource) BeginFlightLocked() { s.inFlight++ }

// EndFlightLocked undoes BeginFlightLocked.
func (s RetrySource) EndFlightLocked() { s.retryMember.decrementInFlightLocked() }

// lanelessNotices drains revoked partitions itself, since in share mode the engine does not
// track jobs by partition ([core.Lane]).
type lanelessNotices struct {
	core.Notices
	source *Source
}

// Revoking implements core.Notices.
func (n lanelessNotices) Revoking(lanes []core.Lane, until time.Time) <-chan struct{} {
	ctx, cancel := context.WithDeadline(n.source.ctx, until)
	defer cancel()
	for n.source.hasInFlight(lanes) && wait.Sleep(ctx, 10*time.Millisecond) {
	}
	return ctx.Done() // the deferred cancel closes it
}

func (s *Source) hasInFlight(lanes []core.Lane) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.lanes, func(p *partition) bool { return p.inFlight > 0 && slices.Contains(lanes, p.lane) })
}
