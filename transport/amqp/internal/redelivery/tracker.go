// Package redelivery estimates how many workers crashed while holding a message.
package redelivery

import (
	"hash/maphash"
	"slices"
	"sync"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// Unknown is the count of a redelivered message from a classic queue, which keeps no count.
const Unknown = 1 << 20

// Count returns how often a message was redelivered, including before it was republished.
// Requeues and lost connections count too, so it is an upper bound on crashes.
func Count(m *amqp091.Delivery) int {
	before := message.Number(m.Headers[message.HeaderFound])
	if count, ok := m.Headers["x-delivery-count"]; ok {
		return before + message.Number(count)
	}
	if _, ok := m.Headers["x-acquired-count"]; m.Redelivered && !ok { // from 4.3, a nack sets only this header
		return Unknown
	}
	return before
}

// Tracker remembers the redeliveries that this OS process caused by requeueing or by losing
// its connection. They are not crashes. A message is identified by queue, id, body and
// isolation mark; the mark tells duplicate copies apart. It is safe for concurrent use.
type Tracker struct {
	seed maphash.Seed

	mu    sync.Mutex
	count map[uint64]int
	order []uint64      // insertion order, for eviction
	sent  []chargedCopy // recently published and not settled here
}

// chargedCopy identifies the copy of a suspected poison job.
type chargedCopy struct {
	queue string
	key   uint64
}

// Memory limits. An evicted entry at worst makes a job run alone once.
const (
	maxReturns = 1 << 14
	maxCopies  = 1 << 10
)

// NewTracker returns an empty tracker.
func NewTracker() *Tracker {
	return &Tracker{seed: maphash.MakeSeed(), count: map[uint64]int{}}
}

func (p *Tracker) key(queue, id string, headers amqp091.Table, body []byte) uint64 {
	mark, _ := headers[message.HeaderCharged].(string)
	var h maphash.Hash
	h.SetSeed(p.seed)
	for _, part := range []string{queue, id, mark} {
		_, _ = h.WriteString(part)
		_ = h.WriteByte(0)
	}
	_, _ = h.Write(body)
	return h.Sum64()
}

func (p *Tracker) keyOf(queue string, m *amqp091.Delivery) uint64 {
	return p.key(queue, m.MessageId, m.Headers, m.Body)
}

// Returned records that this process requeued m.
func (p *Tracker) Returned(queue string, m *amqp091.Delivery) {
	key := p.keyOf(queue, m)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(key)
}

func (p *Tracker) addLocked(key uint64) {
	if p.count[key]++; p.count[key] > 1 {
		return
	}
	p.order = append(p.order, key)
	if len(p.order) > maxReturns {
		delete(p.count, p.order[0])
		p.order = p.order[1:]
	}
}

// CopyPublished records the copy of a suspected poison job.
func (p *Tracker) CopyPublished(queue string, m *amqp091.Publishing) {
	c := chargedCopy{queue, p.key(queue, m.MessageId, m.Headers, m.Body)}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = append(p.sent, c)
	if len(p.sent) > maxCopies {
		p.sent = p.sent[1:]
	}
}

// SessionLost records the deliveries of an ended session. It includes the copies that this
// process published, because they may have been in transit.
func (p *Tracker) SessionLost(queue string, delivered []*consume.Delivery) {
	p.mu.Lock()
	defer p.mu.Unlock()
	seen := map[uint64]bool{}
	for _, h := range delivered {
		key := p.keyOf(queue, &h.Delivery)
		seen[key] = true
		p.addLocked(key)
	}
	for _, c := range p.sent {
		if c.queue == queue && !seen[c.key] {
			p.addLocked(c.key)
		}
	}
}

// Crashes returns m's redeliveries that this process did not cause.
func (p *Tracker) Crashes(queue string, m *amqp091.Delivery) core.Count {
	n := Count(m)
	if n == 0 {
		return core.Count{}
	}
	key := p.keyOf(queue, m)
	p.mu.Lock()
	defer p.mu.Unlock()
	if own := p.count[key]; n == Unknown && own > 0 {
		n = 0
	} else {
		n = max(n-own, 0)
	}
	return core.Count{N: n}
}

// Forget drops the entries of a settled message.
func (p *Tracker) Forget(queue string, m *amqp091.Delivery) {
	_, charged := m.Headers[message.HeaderCharged]
	if !charged && Count(m) == 0 {
		return // nothing was noted
	}
	key := p.keyOf(queue, m)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.count, key)
	if charged {
		p.sent = slices.DeleteFunc(p.sent, func(c chargedCopy) bool { return c.key == key })
	}
}
