// Package lease registers a consumer, renews its lease and requeues the jobs of consumers
// whose lease has expired.
package lease

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// Manager holds the lease of one source. After losing it, the source continues under a new
// consumer id, so late commands cannot affect recovered jobs. It is safe for concurrent use.
type Manager struct {
	Clock     Clock
	WakeOrder WakeOrder
	// Opening is interrupted when a source of the driver fails to reach the server at its start. It may be nil.
	Opening *leasetime.Contact

	q             *broker.Queue
	health        *health.Reporter
	ttl           time.Duration
	moveWindow    time.Duration // how long an abandoned BLMOVE can still move a job
	current       atomic.Pointer[Consumer]
	scanAsked     atomic.Pointer[time.Time] // nil unless a scan is needed
	renewedAt     atomic.Pointer[time.Time]
	renewedByWait chan struct{} // capacity 1
	contact       leasetime.Contact
	// hasSpared is set if the latest round of RunRecovery has left an expired lease; see leasetime.Grace.
	hasSpared bool
}

// NewManager returns a manager without a consumer. block is the timeout of BLMOVE.
func NewManager(q *broker.Queue, h *health.Reporter, ttl, block time.Duration) *Manager {
	m := &Manager{q: q, health: h, ttl: ttl, moveWindow: block + time.Second, renewedByWait: make(chan struct{}, 1)}
	m.WakeOrder.isUsed = make(chan struct{}, 1)
	m.contact.Try()
	return m
}

// Current returns the latest consumer, which may be lost. It is nil before Acquire.
func (m *Manager) Current() *Consumer { return m.current.Load() }

// Acquire returns the live consumer or registers a new one. Registration precedes the first
// claim, so that no other worker takes the consumer for crashed. Calls must not overlap.
func (m *Manager) Acquire(ctx context.Context) (*Consumer, error) {
	c := m.Current()
	usesTerm := m.q.Keys.Keyed || m.q.Binding.StopOnOutage
	if c != nil && usesTerm && c.term.HasLapsed() { // the engine would start none of the jobs that need the term
		err := m.Renew(ctx)
		if err != nil {
			return nil, m.q.Wrap("renew the lease of "+c.ID, err)
		}
	}
	if c != nil && !c.IsLost() {
		return c, nil
	}
	if c != nil {
		if err := m.reportDataLoss(ctx, c); err != nil {
			return nil, m.q.Wrap("look for the keys of "+c.ID, err)
		}
	}
	c = newConsumer(m.q.Binding, m.q.Keys)
	began := time.Now()
	keys := []string{m.q.Keys.Leases, m.q.Keys.Members, c.Processing, c.Sequence}
	now, err := script.Register.Run(ctx, m.q.Client(), keys, c.ID, m.ttl.Milliseconds()).Int64()
	if err != nil {
		return nil, m.q.Wrap("register as a consumer of "+m.q.Binding.Queue, err)
	}
	c.term.Renew(began, m.ttl)
	m.markRenewed(now)
	m.current.Store(c)
	return c, nil
}

// KeepAlive renews the lease until ctx ends, and retries sooner after an error. An expired
// lease stays valid until it is recovered, which only the server can tell.
func (m *Manager) KeepAlive(ctx context.Context) {
	timer := time.NewTimer(m.interval() + m.grace())
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.renewedByWait:
			timer.Reset(m.interval() + m.grace())
		case <-timer.C:
			next := m.interval()
			if m.Renew(broker.Urgent(broker.InBackground(ctx, m.grace()))) != nil {
				next = min(next/4, 500*time.Millisecond)
			}
			timer.Reset(next)
		}
	}
}

// interval is the time between two renewals.
func (m *Manager) interval() time.Duration { return m.ttl / 3 }

// maxGap is the longest time between two renewals that is no outage. No lease can expire in a shorter one.
func (m *Manager) maxGap() time.Duration { return m.ttl / 2 }

// grace is how long KeepAlive leaves a renewal to a wait, which the server ends a little late.
func (m *Manager) grace() time.Duration { return m.ttl / 30 }

// Renew extends the lease once.
func (m *Manager) Renew(ctx context.Context) error {
	c := m.Current()
	if c.IsLost() {
		return nil
	}
	began := time.Now()
	now, err := int64(0), fault.At(fault.RedisRenewAsked)
	if err == nil {
		now, err = script.Renew.Run(ctx, m.q.Client(), []string{m.q.Keys.Leases}, c.ID, m.ttl.Milliseconds()).Int64()
	}
	if ctx.Err() != nil {
		return nil
	}
	m.health.Report(health.Lease, m.q.Wrap("renew the lease of "+c.ID, err))
	switch {
	case err != nil:
		return err
	case now == 0:
		m.MarkLost(c)
	default:
		c.term.Renew(began, m.ttl)
		m.markRenewed(now)
	}
	return nil
}

func (m *Manager) markRenewed(serverMicros int64) {
	m.contact.Succeed(m.maxGap())
	m.Clock.Set(serverMicros)
	m.renewedAt.Store(new(time.Now()))
	m.health.RecheckPause()
}

// CheckAfterWait adds a check of c's lease to a pipeline that ends with a blocking command. Once the
// pipeline has run, isLost gives the result. expected is how long the command will probably block.
// If a renewal is due by then, it serves as the check. That leaves the term, so it is not done with StopOnOutage,
// and a keyed queue must not use this method.
func (m *Manager) CheckAfterWait(ctx context.Context, pipe goredis.Pipeliner, c *Consumer, expected time.Duration) (isLost func() bool) {
	leases := m.q.Keys.Leases
	isDue := time.Since(*m.renewedAt.Load())+expected > m.interval()-m.grace()
	if expected == 0 || !isDue || c.stopsAll || fault.At(fault.RedisRenewAsked) != nil {
		score := pipe.ZScore(ctx, leases, c.ID)
		return func() bool { return score.Err() == goredis.Nil }
	}
	renewal := script.Renew.EvalSha(ctx, pipe, []string{leases}, c.ID, m.ttl.Milliseconds())
	return func() bool {
		now, err := renewal.Int64()
		if err != nil { // KeepAlive reports the error, or sends the script that the server lacks
			return broker.IsReply(err) && m.q.Client().ZScore(ctx, leases, c.ID).Err() == goredis.Nil
		}
		if now != 0 {
			m.markRenewed(now)
			m.health.Report(health.Lease, nil)
			notify.Wake(m.renewedByWait)
		}
		return now == 0
	}
}

// MarkLost ends a consumer whose lease is missing at the server.
func (m *Manager) MarkLost(c *Consumer) {
	if c.IsLost() {
		return
	}
	c.markLost()
	m.RequestScan() // the bookkeeping keys may have been deleted without a recovery
	m.q.Binding.Logger.Warn("this consumer's lease was over and its jobs were given to others", "queue", m.q.Binding.Queue, "consumer", c.ID)
}

// Release requeues the consumer's unsettled jobs and unregisters it.
func (m *Manager) Release(ctx context.Context) error {
	c, mode := m.Current(), Stopped
	if c.IsLost() {
		return nil
	}
	if c.abandonedMoveWithin(m.moveWindow) {
		mode = stoppedWithMove
	}
	if _, err := m.requeueAll(ctx, c.ID, mode, 0, fault.RedisReleaseAsked, fault.RedisReleased); err != nil {
		return fmt.Errorf("%w; other workers recover its jobs when its lease of %s expires", m.q.Wrap("release "+c.Processing, err), m.ttl)
	}
	c.markLost()
	return nil
}

// Clock estimates the server's time from its latest reply and the monotonic clock, so
// changes to the local wall clock have no effect.
type Clock struct {
	mu     sync.Mutex
	micros int64
	at     time.Time
}

// Set records the server's time in Unix microseconds.
func (c *Clock) Set(micros int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.micros = micros
	c.at = time.Now()
}

// Millis returns the server's time in Unix milliseconds.
func (c *Clock) Millis() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.micros + time.Since(c.at).Microseconds()) / 1000
}
