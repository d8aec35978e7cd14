package drivertest

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// This file simulates keyed queues; core/contract_keyed.go is their contract. A choice reads all ready messages,
// which suits only the small backlogs of tests. The caller of each unexported method holds Memory.mu.

// listedKeys is the length of each list in core.KeyStats.
const listedKeys = 10

// filingKey is the state of one key of a keyed queue.
type filingKey struct {
	name string
	// turn is lowest for the key that has waited longest.
	turn       int64
	restsUntil time.Time
	// returned is the job that has returned to the front of the key, until it ends.
	returned *message
	// blockedAt is the time of that job's first failure, or zero.
	blockedAt time.Time
}

func (k *filingKey) isResting() bool { return time.Now().Before(k.restsUntil) }

// keyedSource adds the optional interfaces of a keyed queue.
type keyedSource struct{ *source }

var (
	_ core.KeyLimiter  = keyedSource{}
	_ core.RetryHolder = keyedSource{}
)

func (m *Memory) isKeyed(b core.Binding) bool { return m.shape.Keyed && b.IsKeyed() }

// file gives each ready message its key, and returns those messages.
func (q *queue) file(b core.Binding) []*message {
	ready := q.lanes[0].ready.items
	for _, msg := range ready {
		if msg.filed != nil {
			continue
		}
		// A message that cannot be decoded for now has the key "".
		name, _, _ := b.KeyOf(context.Background(), &core.Delivery{Body: msg.body, Headers: msg.headers, Key: msg.key})
		if q.keys[name] == nil {
			q.keys[name] = &filingKey{name: name, turn: q.m.nextSeq()}
		}
		msg.filed = q.keys[name]
	}
	return ready
}

// takeTurn claims the first job of the key whose turn it is. It returns nil if no key has a turn.
func (s *source) takeTurn() *claim {
	busy := map[*filingKey]bool{}
	for c := range s.q.claims {
		busy[c.msg.filed] = s.binding.Ordering == core.OrderingKey
	}
	ready, next := s.q.file(s.binding), -1
	for i, msg := range ready {
		key := msg.filed
		remaining, isLimited := s.keyLimits[key.name]
		isUsedUp := isLimited && remaining <= 0
		isBusy := busy[key] && key.name != ""
		if isUsedUp || isBusy || key.isResting() {
			continue
		}
		if next < 0 || compareTurns(msg, ready[next]) < 0 {
			next = i
		}
	}
	if next < 0 {
		return nil
	}
	key := ready[next].filed
	key.turn = s.m.nextSeq()
	if s.keyLimits[key.name] > 0 {
		s.keyLimits[key.name]--
	}
	return s.q.lanes[0].take(s, next)
}

func compareTurns(a, b *message) int {
	return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.filed.turn, b.filed.turn), cmp.Compare(a.offset, b.offset))
}

// hold applies core.Settlement.StaysFirst to the key of a message.
func (k *filingKey) hold(msg *message, item core.Settlement) {
	if item.Delay > 0 {
		k.restsUntil = time.Now().Add(item.Delay)
	}
	if item.Verdict != core.VerdictRelease {
		k.returned = msg
		msg.found = 0
	}
	if item.BlocksKey && k.blockedAt.IsZero() {
		k.blockedAt = time.Now()
	}
}

// unfile frees the key that waits for a message.
func (msg *message) unfile() {
	key := msg.filed
	if key != nil && key.returned == msg {
		*key = filingKey{name: key.name, turn: key.turn}
	}
}

func (s keyedSource) LimitKeys(remaining map[string]int) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.keyLimits = remaining
	s.q.notify()
}

func (s keyedSource) HeldRetries() (held []*core.Delivery) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for _, key := range s.q.keys {
		if key.returned != nil && key.isResting() && !s.m.down {
			held = append(held, &core.Delivery{Body: bytes.Clone(key.returned.body), Native: key})
		}
	}
	return held
}

func (s keyedSource) Expedite(held []*core.Delivery) {
	for _, d := range held {
		// After an error, the engine finds the same job again.
		_, _ = s.d.ResumeKey(context.Background(), s.binding, d.Native.(*filingKey).name, jobIDOf(d.Body))
	}
}

// ResumeKey ends the rest of a key if the job with this id has returned to its front, and reports whether
// that is so.
func (d *MemoryDriver) ResumeKey(_ context.Context, b core.Binding, key, jobID string) (isFirst bool, err error) {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	if d.m.down {
		return false, errDown
	}
	q := d.m.queue(b.Queue)
	resting := q.keys[key]
	if resting == nil || resting.returned == nil || jobIDOf(resting.returned.body) != jobID {
		return false, nil
	}
	resting.restsUntil = time.Time{}
	q.notify()
	return true, nil
}

// addKeyStats lists the keys, and counts a job whose key rests for it as delayed.
func (q *queue) addKeyStats(b core.Binding, stats *core.QueueStats) {
	byKey := map[*filingKey]core.KeyBacklog{}
	for _, msg := range q.file(b) {
		sum := byKey[msg.filed]
		age := time.Since(msg.due).Seconds()
		byKey[msg.filed] = core.KeyBacklog{Key: msg.filed.name, Jobs: sum.Jobs + 1, OldestSeconds: max(sum.OldestSeconds, age)}
	}
	var backlogs []core.KeyBacklog
	var blocked []core.BlockedKey
	for key, backlog := range byKey {
		backlogs = append(backlogs, backlog)
		if key.returned != nil && key.isResting() {
			*stats.Ready--
			*stats.Delayed++
		}
		if key.blockedAt.IsZero() {
			continue
		}
		entry := core.BlockedKey{Key: key.name, JobID: jobIDOf(key.returned.body), Behind: backlog.Jobs, Seconds: time.Since(key.blockedAt).Seconds()}
		entry.Held = jobrun.IsHold(time.Until(key.restsUntil))
		if key.returned.claim == nil {
			entry.Behind--
		}
		blocked = append(blocked, entry)
	}
	stats.Keys = &core.KeyStats{
		Largest:     highest(backlogs, func(k core.KeyBacklog) float64 { return float64(k.Jobs) }),
		Oldest:      highest(backlogs, func(k core.KeyBacklog) float64 { return k.OldestSeconds }),
		Blocked:     highest(blocked, func(k core.BlockedKey) float64 { return float64(k.Behind) }),
		BlockedKeys: int64(len(blocked)),
	}
}

// highest returns the listedKeys entries with the highest figures.
func highest[T any](entries []T, figure func(T) float64) []T {
	sorted := append([]T{}, entries...)
	slices.SortFunc(sorted, func(a, b T) int { return cmp.Compare(figure(b), figure(a)) })
	return sorted[:min(len(sorted), listedKeys)]
}
