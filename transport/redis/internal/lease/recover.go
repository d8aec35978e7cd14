package lease

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

const (
	// One Scan reads about ScanCalls × ScanCount keys.
	ScanCalls = 200
	ScanCount = 1000

	requeueBatch = 5000
	// longestOverdue bounds the time from the expiry of a known lease to its recovery.
	longestOverdue = 3 * time.Second
	// crashCountTTL is how long crash counts are kept after the queue's latest recovery.
	crashCountTTL = 7 * 24 * time.Hour
)

// RunRecovery requeues the jobs of crashed consumers until ctx ends. It reclaims at once and then
// every interval, with jitter to spread the workers' calls. It skips a round if no consumer has come
// or gone since the last one, and none of their leases can have expired.
func (m *Manager) RunRecovery(ctx context.Context, interval time.Duration) {
	m.RequestScan()
	ctx = broker.InBackground(ctx, broker.Patience)
	k := m.q.Keys
	watch := m.q.NewWatch(k.Slot)
	defer watch.Close()
	var outage warn.Outage
	var cursor Cursor
	var firstExpiry, leases int64
	began := time.Now()
	grace := leasetime.Grace(m.ttl)
	for ctx.Err() == nil {
		var err, mergeErr error
		if !watch.Quiet() {
			firstExpiry = 0
			leases = 0
			// If Arm fails, the watch is not quiet, so the next round reads the leases again.
			_, _ = watch.Arm(ctx, append(k.Unread(), k.Members, k.Recovered, k.Groups.Turns)...)
			mergeErr = m.mergeUnread(ctx)
			if mergeErr != nil {
				watch.Forget()
			}
		}
		if firstExpiry > 0 && m.Clock.Millis() >= firstExpiry && !m.hasSpared {
			firstExpiry, leases = m.peek(ctx, leases)
		}
		if m.Clock.Millis() >= firstExpiry || m.scanAsked.Load() != nil {
			inGrace := time.Since(began) < grace
			firstExpiry, err = m.reclaim(ctx, inGrace)
			m.hasSpared = inGrace && firstExpiry <= m.Clock.Millis()
		}
		if err == nil {
			cursor, err = m.continueScan(ctx, cursor)
		}
		err = cmp.Or(err, mergeErr)
		if err == nil {
			outage.Ended(m.q.Binding.Logger).Info("the look for orphaned jobs works again", "queue", m.q.Binding.Queue)
		} else if ctx.Err() == nil && m.health.IsReady() { // Otherwise the status tells of the outage.
			outage.Failed(m.q.Binding.Logger).Warn("look for orphaned jobs", "queue", m.q.Binding.Queue, "error", err)
		}
		pause := m.untilNextRound(interval, firstExpiry)
		if m.hasSpared {
			pause = min(pause, grace-time.Since(began))
		}
		wait.Sleep(ctx, pause)
	}
}

// peek returns when the first lease ends, and the number of leases. If each worker read them all instead, the traffic would
// grow with the square of the workers. The time is 0 unless the number is as expected, because one may be missing.
func (m *Manager) peek(ctx context.Context, expected int64) (firstExpiry, leases int64) {
	pipe := m.q.Client().Pipeline()
	first := pipe.ZRangeWithScores(ctx, m.q.Keys.Leases, 0, 0)
	count := pipe.ZCount(ctx, m.q.Keys.Leases, "-inf", "+inf")
	_, err := pipe.Exec(ctx)
	if err != nil || len(first.Val()) == 0 || count.Val() != expected {
		return 0, count.Val()
	}
	return int64(first.Val()[0].Score), expected
}

// ReclaimSpared follows a RunRecovery that has ended; see leasetime.Grace.
func (m *Manager) ReclaimSpared(ctx context.Context) {
	if m.hasSpared {
		_ = m.Reclaim(ctx) // The next worker tries again.
	}
}

// untilNextRound shortens the interval if a lease would otherwise stay expired for long.
func (m *Manager) untilNextRound(interval time.Duration, firstExpiry int64) time.Duration {
	pause := time.Duration(float64(interval) * (0.9 + 0.2*rand.Float64()))
	millisLeft := min(firstExpiry-m.Clock.Millis(), pause.Milliseconds())
	if millisLeft < 0 {
		return pause
	}
	return min(pause, time.Duration(millisLeft)*time.Millisecond+longestOverdue)
}

// Reclaim recovers every registered consumer whose lease is expired or missing. The script
// checks the lease again, so concurrent calls are safe.
func (m *Manager) Reclaim(ctx context.Context) error {
	_, err := m.reclaim(ctx, false)
	return err
}

// reclaim returns the server time in milliseconds at which the first lease of another consumer ends. With
// onlyMissing, it leaves the consumers that still have an expired lease.
func (m *Manager) reclaim(ctx context.Context, onlyMissing bool) (firstExpiry int64, err error) {
	pipe := m.q.Client().Pipeline()
	leases, members := pipe.ZRangeWithScores(ctx, m.q.Keys.Leases, 0, -1), pipe.SMembers(ctx, m.q.Keys.Members)
	filed := pipe.Exists(ctx, m.q.Keys.Groups.Turns)
	_, err = pipe.Exec(ctx)
	if err != nil {
		return 0, m.q.Wrap("list the consumers of "+m.q.Binding.Queue, err)
	}
	expiries := map[string]int64{}
	for _, id := range members.Val() {
		expiries[id] = 0
	}
	for _, z := range leases.Val() {
		expiries[z.Member.(string)] = int64(z.Score)
	}
	maps.DeleteFunc(expiries, func(id string, _ int64) bool { return !m.q.Keys.SharesReadyList(id) || m.isOwn(id) })
	firstExpiry = math.MaxInt64
	for _, expiry := range expiries {
		firstExpiry = min(firstExpiry, expiry)
	}
	var expiredBy int64
	if !onlyMissing && firstExpiry <= m.Clock.Millis() {
		expiredBy, err = m.expiredBy(ctx)
		if err != nil {
			return 0, err
		}
	}
	var live []string
	for id, expiry := range expiries {
		if expiry > expiredBy {
			live = append(live, id)
			continue
		}
		err = m.recover(ctx, id, expiredBy)
		if err != nil {
			return 0, err
		}
	}
	if filed.Val() > 0 && !m.q.Keys.Keyed && !m.q.Keys.HasKeyedConsumer(live) {
		return 0, m.unfile(ctx)
	}
	return firstExpiry, nil
}

// RequestScan makes RunRecovery start a Scan after its next reclaim.
func (m *Manager) RequestScan() { m.scanAsked.Store(new(time.Now())) }

// continueScan continues a scan, or starts one that was requested.
func (m *Manager) continueScan(ctx context.Context, at Cursor) (Cursor, error) {
	if at.position == 0 {
		asked := m.scanAsked.Swap(nil)
		if asked == nil {
			return at, nil
		}
		at.since = *asked
	}
	next, err := m.Scan(ctx, at)
	if err != nil {
		m.RequestScan()
	}
	return next, err
}

// Cursor is a SCAN cursor on one node. The zero value marks the start and the end.
type Cursor struct {
	client   goredis.Cmdable
	position uint64
	since    time.Time // the scan finds the lists that exist from this time on
}

// scanPage is a reply to SCAN.
type scanPage struct {
	lists []string
	next  uint64
}

// readPage returns the processing lists of all queues, so that sources that start together read
// the keyspace once.
func (m *Manager) readPage(ctx context.Context, at Cursor) (scanPage, error) {
	pattern := keyspace.StartingWith(m.q.Keys.AnyProcessing)
	request := fmt.Sprint("scan ", at.position, " ", pattern)
	return broker.Share(ctx, m.q, at.client, request, time.Since(at.since), func() (scanPage, error) {
		lists, next, err := at.client.Scan(ctx, at.position, pattern, ScanCount).Result()
		return scanPage{lists: lists, next: next}, err
	})
}

// Scan recovers processing lists that Reclaim cannot find, because the bookkeeping keys were
// deleted or lost in a failover. It returns where to resume. SCAN is never redirected, so
// on a Cluster it relies on the preceding Reclaim to find the queue's node.
func (m *Manager) Scan(ctx context.Context, at Cursor) (Cursor, error) {
	k, op := m.q.Keys, "scan for processing lists of "+m.q.Binding.Queue
	if at.client == nil {
		at.client = m.q.Client()
	}
	if at.since.IsZero() {
		at.since = time.Now()
	}
	for range ScanCalls {
		page, err := m.readPage(ctx, at)
		if broker.IsUnavailableCommand(err) {
			return Cursor{}, nil // Reclaim still recovers every registered consumer
		}
		if err != nil {
			return Cursor{}, m.q.Wrap(op, err)
		}
		for _, list := range page.lists {
			id, ofQueue := strings.CutPrefix(list, k.Processing)
			if !ofQueue || !k.SharesReadyList(id) || k.OfLongerQueue(id) {
				continue
			}
			err = m.recover(ctx, id, 0) // Reclaim judges the consumers that have a lease
			if err != nil {
				return Cursor{}, err
			}
		}
		if m.q.Client() != at.client {
			return Cursor{}, fmt.Errorf("%s: the hash slot moved to another node", op)
		}
		at.position = page.next
		if page.next == 0 {
			return Cursor{}, nil
		}
	}
	return at, nil
}

func (m *Manager) isOwn(id string) bool {
	own := m.Current()
	return own.ID == id && !own.IsLost()
}

// recover requeues the jobs of a crashed consumer. It skips the manager's own, which
// renews an expired lease unless another worker recovers it first.
func (m *Manager) recover(ctx context.Context, id string, expiredBy int64) error {
	if m.isOwn(id) {
		return nil
	}
	n, err := m.requeueAll(ctx, id, Crashed, expiredBy, fault.RedisRecoverAsked, fault.RedisRecovered)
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
	stoppedWithMove             // keeps the id for later reclaims, because a BLMOVE may still run
)

// requeueAll repeats Requeue until no job is left, with a fault point on each side of a call.
func (m *Manager) requeueAll(ctx context.Context, id string, mode Mode, expiredBy int64, before, after fault.Point) (total int, err error) {
	for {
		if err := fault.At(before); err != nil {
			return total, err
		}
		moved, left, err := m.Requeue(ctx, id, mode, expiredBy)
		if err == nil {
			err = fault.At(after)
		}
		if err != nil {
			return total, err
		}
		total += moved
		if left <= 0 {
			return total, nil
		}
	}
}

// Requeue revokes a consumer's lease and moves one batch of its jobs to the front of the
// ready lists. The newest go first, so that the oldest ends up next to run. In the mode Crashed, it
// leaves a consumer whose lease ends after expiredBy.
func (m *Manager) Requeue(ctx context.Context, id string, mode Mode, expiredBy int64) (moved, left int, err error) {
	k := m.q.Keys
	keys := append([]string{k.Leases, k.Members, k.Recovered, k.Crashes, k.Processing + id, k.Sequence + id}, k.Lists...)
	requeue := script.Recover
	if keyspace.IsKeyedConsumer(id) {
		requeue = script.RecoverKeys
		keys = k.Groups.After(keys...)
	}
	reply, err := requeue.Run(ctx, m.q.Client(), keys,
		id, requeueBatch, m.moveWindow.Milliseconds(), crashCountTTL.Milliseconds(), int(mode), k.ScriptRoutes(), expiredBy).Int64Slice()
	if err != nil {
		return 0, 0, err
	}
	return int(reply[0]), int(reply[1]), nil
}
