package drivertest

import (
	"container/heap"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// lane is a partition, or a whole unpartitioned queue. Its durable state is the log, the
// committed offset and the finished offsets above it. A new owner starts from that state only.
type lane struct {
	q    *queue
	name core.Lane
	// log has the messages from the committed offset on, by offset.
	log       map[int64]*message
	end       int64          // the next offset
	committed int64          // every lower offset is finished
	finished  map[int64]bool // finished offsets above committed

	// Volatile state of the current owner.
	ready    messageHeap
	inFlight int
	owner    *source
	lost     chan struct{} // shared by the owner's deliveries of this lane
	revoking bool
}

func newLane(q *queue, i int) *lane {
	l := &lane{q: q, log: map[int64]*message{}, finished: map[int64]bool{}, lost: make(chan struct{})}
	if q.m.shape.Partitions > 0 {
		l.name = core.Lane(fmt.Sprintf("%s/%d", q.name, i))
	}
	l.ready.less = func(a, b *message) bool {
		if q.m.shape.Priority && a.priority != b.priority {
			return a.priority < b.priority
		}
		return a.seq < b.seq
	}
	return l
}

// append writes a message at the end of the log.
func (l *lane) append(msg *message) {
	msg.lane = l
	msg.offset = l.end
	l.log[l.end] = msg
	l.end++
	heap.Push(&l.ready, msg)
}

// requeue makes an in-flight message ready again.
func (l *lane) requeue(msg *message) {
	l.inFlight--
	heap.Push(&l.ready, msg)
}

// take hands a ready message to s. The next one has the index 0.
func (l *lane) take(s *source, index int) *claim {
	msg := heap.Remove(&l.ready, index).(*message)
	l.inFlight++
	c := &claim{msg: msg, source: s, lost: l.lost}
	if lease := l.q.m.shape.Lease; lease > 0 {
		c.expires = time.Now().Add(lease)
		c.lost = make(chan struct{})
	} else if l.name == "" {
		c.lost = s.lost
	}
	msg.claim = c
	l.q.claims[c] = struct{}{}
	return c
}

// finish marks an offset and commits up to the first gap.
func (l *lane) finish(msg *message) {
	msg.unfile()
	l.inFlight--
	l.finished[msg.offset] = true
	for l.finished[l.committed] {
		delete(l.finished, l.committed)
		delete(l.log, l.committed)
		l.committed++
	}
}

// reload rebuilds the ready messages from the durable state.
func (l *lane) reload() {
	l.ready.items = nil
	l.inFlight = 0
	for offset := l.committed; offset < l.end; offset++ {
		if msg := l.log[offset]; msg != nil && !l.finished[offset] {
			msg.claim = nil
			heap.Push(&l.ready, msg)
		}
	}
}

// canFetch reports whether the lane has a message that s may receive.
func (l *lane) canFetch(s *source) bool {
	if len(l.ready.items) == 0 {
		return false
	}
	if l.name == "" {
		return true
	}
	window := l.q.m.shape.Window
	return l.owner == s && !l.revoking && !s.paused[l.name] && (window == 0 || l.inFlight < window)
}

// join adds a member and rebalances.
func (q *queue) join(s *source) {
	s.lost = make(chan struct{})
	q.members = append(q.members, s)
	q.rebalance()
	q.notify()
}

func (q *queue) leave(s *source) {
	q.members = slices.DeleteFunc(q.members, func(member *source) bool { return member == s })
	for _, c := range q.claimsOf(s) {
		if !s.d.crashed { // a crashed source's claims expire instead
			q.revokeClaim(c)
		}
	}
	q.reassignLanes(s)
}

// reassignLanes takes the lanes of s from it without a drain.
func (q *queue) reassignLanes(s *source) {
	for _, l := range q.lanes {
		if l.owner == s {
			l.assign(nil)
		}
	}
	q.rebalance()
	q.notify()
}

// rebalance assigns lanes round-robin. A live owner first gets up to Shape.Drain to finish the
// jobs of a revoked lane.
func (q *queue) rebalance() {
	alive := slices.DeleteFunc(slices.Clone(q.members), func(s *source) bool { return s.d.crashed })
	if q.m.shape.Partitions == 0 || len(alive) == 0 {
		return
	}
	leaving := map[*source][]*lane{}
	for i, l := range q.lanes {
		next := alive[i%len(alive)]
		switch {
		case l.owner == nil:
			l.assign(next)
		case l.owner != next && !l.revoking && !l.owner.d.crashed:
			l.revoking = true
			leaving[l.owner] = append(leaving[l.owner], l)
		}
	}
	for s, lanes := range leaving {
		s.revoke(lanes)
	}
}

// assign changes the lane's owner. The previous owner loses its unsettled deliveries.
func (l *lane) assign(next *source) {
	for c := range l.q.claims {
		if c.msg.lane == l {
			delete(l.q.claims, c)
			c.msg.claim = nil
		}
	}
	closeOnce(l.lost)
	l.lost = make(chan struct{})
	l.owner = next
	l.revoking = false
	l.reload()
}

// revoke notifies s and reassigns the lanes once they drain or the time limit passes.
func (s *source) revoke(lanes []*lane) {
	names := slicex.Map(lanes, func(l *lane) core.Lane { return l.name })
	until := time.Now().Add(s.m.shape.Drain)
	s.background.Go(func() {
		limit := time.NewTimer(time.Until(until))
		defer limit.Stop()
		select {
		case <-s.notices.Revoking(names, until):
		case <-limit.C:
		case <-s.closing:
			return // Close reassigns all lanes
		}
		s.m.mu.Lock()
		defer s.m.mu.Unlock()
		for _, l := range lanes {
			if l.owner == s && l.revoking {
				l.assign(nil)
			}
		}
		s.q.rebalance()
		s.q.notify()
	})
}
