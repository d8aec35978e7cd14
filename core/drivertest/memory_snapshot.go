package drivertest

import (
	"bytes"
	"container/heap"
	"encoding/json"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Held is a snapshot of a queue's contents at the broker.
type Held struct {
	Ready    [][]byte
	Delayed  [][]byte
	InFlight [][]byte
	Dead     []core.DeadRecord // oldest first
}

// IDs returns the sorted job IDs of all messages and dead letters, including duplicates. It
// skips messages without an ID.
func (h Held) IDs() []string {
	var ids []string
	for _, body := range slices.Concat(h.Ready, h.Delayed, h.InFlight) {
		id := jobIDOf(body)
		if id != "" {
			ids = append(ids, id)
		}
	}
	for _, record := range h.Dead {
		if record.Job != nil {
			ids = append(ids, record.Job.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// jobIDOf returns "" for a body that is no envelope.
func jobIDOf(body []byte) string {
	var envelope struct {
		JobID string `json:"jobId"`
	}
	if json.Unmarshal(body, &envelope) != nil {
		return ""
	}
	return envelope.JobID
}

// Waiting returns the number of ready, delayed and in-flight messages.
func (h Held) Waiting() int { return len(h.Ready) + len(h.Delayed) + len(h.InFlight) }

// Held takes a snapshot of one queue.
func (m *Memory) Held(queue string) Held {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.queue(queue)
	q.advance()
	var h Held
	for _, l := range q.lanes {
		for _, msg := range inOrder(l.ready.items, l.ready.less) {
			h.Ready = append(h.Ready, bytes.Clone(msg.body))
		}
	}
	for _, msg := range inOrder(q.delayed.items, q.delayed.less) {
		h.Delayed = append(h.Delayed, bytes.Clone(msg.body))
	}
	for _, c := range q.claimsInOrder() {
		h.InFlight = append(h.InFlight, bytes.Clone(c.msg.body))
	}
	h.Dead = slices.Clone(q.dead)
	return h
}

// Push stores an arbitrary body and headers like an external producer, bypassing injected
// faults.
func (m *Memory) Push(queue string, body []byte, headers ...core.Header) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue(queue).add(&message{body: bytes.Clone(body), headers: headers}, 0)
}

// Purged is a message that Purge has deleted.
type Purged struct {
	Body []byte
	Key  string
	Due  time.Time // zero for a ready message
	// Attempt is the count of a broker that retries in place.
	Attempt int
}

// Restore appends a purged message to a queue, as ready.
func (m *Memory) Restore(queue string, purged Purged) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue(queue).add(&message{body: purged.Body, attempt: purged.Attempt}, 0)
}

// Purge deletes up to limit ready and delayed messages, oldest first, like an operator with the
// broker's own tools. A limit of 0 deletes all.
func (m *Memory) Purge(queue string, limit int) (purged []Purged) {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.queue(queue)
	q.advance()
	hasRoom := func() bool { return limit == 0 || len(purged) < limit }
	for _, l := range q.lanes {
		for len(l.ready.items) > 0 && hasRoom() {
			msg := heap.Pop(&l.ready).(*message)
			l.inFlight++
			l.finish(msg)
			purged = append(purged, Purged{Body: msg.body, Key: msg.key, Attempt: msg.attempt})
		}
	}
	for len(q.delayed.items) > 0 && hasRoom() {
		msg := heap.Pop(&q.delayed).(*message)
		purged = append(purged, Purged{Body: msg.body, Key: msg.key, Due: msg.due, Attempt: msg.attempt})
	}
	return purged
}

// oldest is the age of the oldest ready message.
func (m *Memory) oldest(queue string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	var age time.Duration
	for _, l := range m.queue(queue).lanes {
		for _, msg := range l.ready.items {
			age = max(age, time.Since(msg.stored))
		}
	}
	return age
}

func inOrder(items []*message, less func(a, b *message) bool) []*message {
	sorted := slices.Clone(items)
	slices.SortFunc(sorted, func(a, b *message) int {
		if less(a, b) {
			return -1
		}
		return 1
	})
	return sorted
}
