package drivertest

import (
	"container/heap"
	"hash/fnv"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// message is a stored message. It is delayed, ready in a lane, or in flight (claim is set).
type message struct {
	seq      int64 // queue position; preserved on requeue and recovery
	body     []byte
	headers  []core.Header
	key      string
	priority core.Priority
	stored   time.Time
	due      time.Time
	found    int
	attempt  int   // one-based; only in-place brokers count it
	isolated bool  // stored separately by Isolate
	lane     *lane // the lane in which it is ready or in flight
	offset   int64 // position in the lane's log
	claim    *claim
	filed    *filingKey // nil unless a keyed source has seen the message
}

// claim is one delivery of a message to a source. Only the current claim may settle the
// message.
type claim struct {
	msg     *message
	source  *source
	lost    chan struct{}
	expires time.Time // zero = never while the source lives
	settled bool      // makes a repeat after a lost reply a no-op
	// progress is the argument of KeepProgress, or nil.
	progress atomic.Pointer[func() []byte]
}

// KeepProgress implements core.ProgressKeeper.
func (c *claim) KeepProgress(body func() []byte) { c.progress.Store(&body) }

// queue is one queue of the broker. Everything in it is guarded by Memory.mu.
type queue struct {
	m       *Memory
	name    string
	lanes   []*lane
	members []*source
	delayed messageHeap
	claims  map[*claim]struct{}
	keys    map[string]*filingKey
	dead    []core.DeadRecord
	paused  bool
	spread  int           // round-robin counter for messages without a key
	changed chan struct{} // closed and replaced when something became ready
	timer   *time.Timer   // runs advance at the next due time, lease end or recovery
}

func newQueue(m *Memory, name string) *queue {
	q := &queue{m: m, name: name, claims: map[*claim]struct{}{}, keys: map[string]*filingKey{}, changed: make(chan struct{})}
	q.delayed.less = func(a, b *message) bool { return a.due.Before(b.due) || (a.due.Equal(b.due) && a.seq < b.seq) }
	for i := range max(m.shape.Partitions, 1) {
		q.lanes = append(q.lanes, newLane(q, i))
	}
	return q
}

// add stores a new message, due after delay.
func (q *queue) add(msg *message, delay time.Duration) {
	msg.seq = q.m.nextSeq()
	msg.stored = time.Now()
	msg.attempt = max(msg.attempt, 1)
	q.schedule(msg, delay)
}

// schedule makes msg ready after delay.
func (q *queue) schedule(msg *message, delay time.Duration) {
	msg.due = time.Now().Add(delay)
	if delay > 0 {
		heap.Push(&q.delayed, msg)
	} else {
		q.laneFor(msg).append(msg)
	}
	q.notify()
}

func (q *queue) laneFor(msg *message) *lane {
	if msg.key != "" {
		h := fnv.New32a()
		_, _ = h.Write([]byte(msg.key))
		return q.lanes[int(h.Sum32()%uint32(len(q.lanes)))]
	}
	q.spread++
	return q.lanes[q.spread%len(q.lanes)]
}

// notify wakes blocked receivers and resets the timer. Call it after every change.
func (q *queue) notify() {
	close(q.changed)
	q.changed = make(chan struct{})
	next, ok := q.next()
	if !ok {
		return
	}
	wait := max(time.Until(next), 0)
	if q.timer == nil {
		q.timer = time.AfterFunc(wait, q.onTimer)
		return
	}
	q.timer.Reset(wait)
}

// next returns the earliest due time, lease expiry, member removal or end of a rest.
func (q *queue) next() (at time.Time, ok bool) {
	earliest := func(t time.Time) {
		if !t.IsZero() && (!ok || t.Before(at)) {
			at, ok = t, true
		}
	}
	if len(q.delayed.items) > 0 {
		earliest(q.delayed.items[0].due)
	}
	for c := range q.claims {
		earliest(c.expires)
	}
	for _, s := range q.members {
		earliest(s.removalAt)
	}
	for _, key := range q.keys {
		if key.isResting() {
			earliest(key.restsUntil)
		}
	}
	return at, ok
}

func (q *queue) onTimer() {
	q.m.mu.Lock()
	defer q.m.mu.Unlock()
	q.advance()
	q.notify()
}

// advance promotes due messages, expires leases and removes crashed members.
func (q *queue) advance() {
	now := time.Now()
	for len(q.delayed.items) > 0 && !q.delayed.items[0].due.After(now) {
		msg := heap.Pop(&q.delayed).(*message)
		q.laneFor(msg).append(msg)
	}
	for _, c := range q.claimsInOrder() {
		if !c.expires.IsZero() && !c.expires.After(now) {
			c.msg.found++
			q.revokeClaim(c)
		}
	}
	for _, s := range slices.Clone(q.members) {
		if !s.removalAt.IsZero() && !s.removalAt.After(now) {
			q.leave(s)
		}
	}
}

// release ends a claim and requeues the message at its original position.
func (q *queue) release(c *claim) {
	delete(q.claims, c)
	c.msg.claim = nil
	c.msg.lane.requeue(c.msg)
}

// revokeClaim releases a claim and closes its Lost channel.
func (q *queue) revokeClaim(c *claim) {
	q.release(c)
	closeOnce(c.lost)
}

// closeOnce closes c unless it is closed, since deliveries of one lane or connection share a
// channel. The caller holds Memory.mu.
func closeOnce(c chan struct{}) {
	select {
	case <-c:
	default:
		close(c)
	}
}

// finish removes a message whose outcome is stored.
func (q *queue) finish(c *claim) {
	delete(q.claims, c)
	c.settled = true
	c.msg.claim = nil
	c.msg.lane.finish(c.msg)
}

func (q *queue) claimsOf(s *source) []*claim {
	return slices.DeleteFunc(q.claimsInOrder(), func(c *claim) bool { return c.source != s })
}

func (q *queue) claimsInOrder() []*claim {
	return slices.SortedFunc(maps.Keys(q.claims), func(a, b *claim) int { return int(a.msg.seq - b.msg.seq) })
}

// messageHeap is a container/heap of messages.
type messageHeap struct {
	items []*message
	less  func(a, b *message) bool
}

func (h *messageHeap) Len() int           { return len(h.items) }
func (h *messageHeap) Less(i, j int) bool { return h.less(h.items[i], h.items[j]) }
func (h *messageHeap) Swap(i, j int)      { h.items[i], h.items[j] = h.items[j], h.items[i] }
func (h *messageHeap) Push(x any)         { h.items = append(h.items, x.(*message)) }
func (h *messageHeap) Pop() any {
	last := h.items[len(h.items)-1]
	h.items = h.items[:len(h.items)-1]
	return last
}
