package redis

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// idleCounts keeps the counts of a queue that has no ready or claimed job. One short command then
// confirms that they are still right.
type idleCounts struct {
	sources int // guarded by the lock of idleQueues

	mu     sync.Mutex
	watch  *broker.Watch
	counts counts // valid while watch is quiet
	busy   bool   // the latest counts had jobs, so the next are unlikely to last
}

// count returns counts that are no older than the call.
func (c *idleCounts) count(ctx context.Context, q *broker.Queue) (counts, error) {
	if !c.mu.TryLock() {
		return countJobs(ctx, q, nil)
	}
	defer c.mu.Unlock()
	k := q.Keys
	fellDue := !c.counts.nextDue.IsZero() && time.Now().After(c.counts.nextDue)
	if !fellDue && c.watch.Add(ctx, k.Paused) == nil && c.watch.Quiet() {
		return c.counts, nil
	}
	if !c.busy {
		keys := slices.Concat(k.Lists, k.Unread(), k.DeadLists(), k.DelaySets(), []string{k.Members, k.Paused, k.Groups.Turns})
		// If Arm fails, the watch is not quiet, so the next call counts again.
		_, _ = c.watch.Arm(ctx, keys...)
	}
	latest, err := countJobs(ctx, q, func(processing []string) { _ = c.watch.Add(ctx, processing...) })
	c.counts = latest
	hasKeyedJobs := latest.keys != nil && len(latest.keys.Largest) > 0
	c.busy = latest.ready+latest.inFlight > 0 || hasKeyedJobs
	if err != nil || c.busy {
		c.watch.Forget()
	}
	return latest, err
}

// idleQueues has the idleCounts of the queues that have an open source.
type idleQueues struct {
	mu               sync.Mutex
	countsByIdentity map[string]*idleCounts
}

// identity differs between bindings that count different keys.
func identity(k *keyspace.Keys) string { return strings.Join(append(k.All(), k.IDSuffix), "\x00") }

func (s *idleQueues) find(q *broker.Queue) *idleCounts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.countsByIdentity[identity(q.Keys)]
}

// add counts a source of q until it calls remove.
func (s *idleQueues) add(q *broker.Queue) (remove func()) {
	id := identity(q.Keys)
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.countsByIdentity[id]
	if c == nil {
		c = &idleCounts{watch: q.NewWatch(q.Keys.Slot)}
		s.countsByIdentity[id] = c
	}
	c.sources++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.sources--
		if c.sources == 0 {
			delete(s.countsByIdentity, id)
			c.watch.Close()
		}
	}
}
