package lease

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

const (
	// One Scan reads about ScanCalls × ScanCount keys.
	ScanCalls = 200
	ScanCount = 1000

	requeueBatch  = 5000
	crashCountTTL = 7 * 24 * time.Hour // from the queue's latest recovery
)

// RunRecovery requeues the jobs of crashed consumers until ctx ends. It sweeps at once and
// then every interval, with jitter to spread the workers' sweeps.
func (m *Manager) RunRecovery(ctx context.Context, interval time.Duration) {
	m.RequestScan()
	var cursor Cursor
	for ctx.Err() == nil {
		err := m.Sweep(ctx)
		if err == nil && (cursor.position != 0 || m.scanNeeded.Swap(false)) {
			if cursor, err = m.Scan(ctx, cursor); err != nil {
				m.RequestScan()
			}
		}
		if err != nil && ctx.Err() == nil {
			m.q.Binding.Logger.Warn("look for orphaned jobs", "queue", m.q.Binding.Queue, "error", err)
		}
		wait.Sleep(ctx, time.Duration(float64(interval)*(0.9+0.2*rand.Float64())))
	}
}

// Sweep recovers every registered consumer whose lease is expired or missing. The script
// checks the lease again, so concurrent sweeps are safe.
func (m *Manager) Sweep(ctx context.Context) error {
	pipe := m.q.Client().Pipeline()
	leases, members := pipe.ZRangeWithScores(ctx, m.q.Keys.Leases, 0, -1), pipe.SMembers(ctx, m.q.Keys.Members)
	if _, err := pipe.Exec(ctx); err != nil {
		return m.q.Wrap("list the consumers of "+m.q.Binding.Queue, err)
	}
	expired, now := map[string]bool{}, m.Clock.Millis()
	for _, id := range members.Val() {
		expired[id] = true
	}
	for _, z := range leases.Val() {
		expired[z.Member.(string)] = int64(z.Score) <= now
	}
	for id := range expired {
		if expired[id] && m.q.Keys.SharesReadyList(id) {
			if err := m.recover(ctx, id); err != nil {
				return err
			}
		}
	}
	return nil
}

// RequestScan makes RunRecovery start a Scan after its next sweep.
func (m *Manager) RequestScan() { m.scanNeeded.Store(true) }

// Cursor is a SCAN cursor on one node. The zero value marks the start and the end.
type Cursor struct {
	client   *goredis.Client
	position uint64
}

var globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`)

// Scan recovers processing lists that Sweep cannot find, because the bookkeeping keys were
// deleted or lost in a failover. It returns where to resume. SCAN is never redirected, so
// on a Cluster it relies on the preceding Sweep to find the queue's node.
func (m *Manager) Scan(ctx context.Context, at Cursor) (Cursor, error) {
	k, op := m.q.Keys, "scan for processing lists of "+m.q.Binding.Queue
	if at.client == nil {
		at.client = m.q.Client()
	}
	pattern := globEscaper.Replace(k.Processing) + "*"
	for range ScanCalls {
		lists, next, err := at.client.Scan(ctx, at.position, pattern, ScanCount).Result()
		if broker.IsUnavailableCommand(err) {
			return Cursor{}, nil // sweeps still recover every registered consumer
		}
		if err != nil {
			return Cursor{}, m.q.Wrap(op, err)
		}
		for _, list := range lists {
			id := strings.TrimPrefix(list, k.Processing)
			if !k.SharesReadyList(id) || k.OfLongerQueue(id) {
				continue
			}
			if err := m.recover(ctx, id); err != nil {
				return Cursor{}, err
			}
		}
		if m.q.Client() != at.client {
			return Cursor{}, fmt.Errorf("%s: the hash slot moved to another node", op)
		}
		if at.position = next; next == 0 {
			return Cursor{}, nil
		}
	}
	return at, nil
}

// recover requeues the jobs of a crashed consumer. It skips the manager's own, which
// renews an expired lease unless another worker recovers it first.
func (m *Manager) recover(ctx context.Context, id string) error {
	if own := m.Current(); own.ID == id && !own.IsLost() {
		return nil
	}
	n, err := m.requeueAll(ctx, id, Crashed, fault.RedisRecoverAsked, fault.RedisRecovered)
	if n > 0 {
		m.q.Binding.Logger.Warn("jobs of a consumer that is gone were recovered", "queue", m.q.Binding.Queue, "consumer", id, "jobs", n)
		m.health.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", Reason: id, N: n})
	}
	return m.q.Wrap("recover "+id, err)
}

// Mode is the reason, passed to recover.lua, for requeueing a consumer's jobs.
type Mode int

const (
	Crashed         Mode = iota // requires an expired lease, and counts a crash for each job
	Stopped                     // unregisters the consumer at once
	stoppedWithMove             // keeps the id for later sweeps, because a BLMOVE may still run
)

// requeueAll repeats Requeue until no job is left, with a fault point on each side of a call.
func (m *Manager) requeueAll(ctx context.Context, id string, mode Mode, before, after fault.Point) (total int, err error) {
	for {
		if err := fault.At(before); err != nil {
			return total, err
		}
		moved, left, err := m.Requeue(ctx, id, mode)
		if err == nil {
			err = fault.At(after)
		}
		if err != nil {
			return total, err
		}
		if total += moved; left <= 0 {
			return total, nil
		}
	}
}

// Requeue revokes a consumer's lease and moves one batch of its jobs to the front of the
// ready lists. The newest go first, so that the oldest ends up next to run.
func (m *Manager) Requeue(ctx context.Context, id string, mode Mode) (moved, left int, err error) {
	k := m.q.Keys
	keys := append([]string{k.Leases, k.Members, k.Recovered, k.Crashes, k.Processing + id, k.Sequence + id}, k.Lists...)
	reply, err := script.Recover.Run(ctx, m.q.Client(), keys,
		id, requeueBatch, m.moveWindow.Milliseconds(), crashCountTTL.Milliseconds(), int(mode), k.ScriptRoutes()).Int64Slice()
	if err != nil {
		return 0, 0, err
	}
	return int(reply[0]), int(reply[1]), nil
}
