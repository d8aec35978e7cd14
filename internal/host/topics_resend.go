package host

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/units"
)

// maxRemembered bounds an eventMemory. A forgotten event is only repeated sooner.
const maxRemembered = 100_000

// eventKey is the same for each resend of an event.
type eventKey struct {
	id      string
	content uint64
}

func keyOfJob(job *core.Job) eventKey {
	return eventKey{id: job.ID, content: xxhash.Sum64String(job.Type) ^ xxhash.Sum64(job.Payload)}
}

// eventMemory has a value for each event that only some subscribers have got.
type eventMemory[V any] struct {
	mu     sync.Mutex
	values map[eventKey]V
	size   atomic.Int64
}

func (m *eventMemory[V]) isEmpty() bool { return m.size.Load() == 0 }

func (m *eventMemory[V]) take(key eventKey) (value V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, found = m.values[key]
	delete(m.values, key)
	m.size.Store(int64(len(m.values)))
	return value, found
}

func (m *eventMemory[V]) put(key eventKey, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil || len(m.values) >= maxRemembered {
		m.values = map[eventKey]V{}
	}
	m.values[key] = value
	m.size.Store(int64(len(m.values)))
}

// resendPauses are the times between the sends of an event that one subscriber refuses, while the others get it each time.
var resendPauses = backoff.Policy{First: 10 * time.Second, Limit: 10 * time.Minute}

// pacedPort keeps the outbox, schedules and users' retry loops from multiplying such an event.
type pacedPort struct {
	core.PublishPort
	refusals eventMemory[refusal]
}

type refusal struct {
	err      error
	count    int
	resendAt time.Time
}

// Publish implements core.PublishPort. It answers a resend that comes too soon with the earlier error.
func (p *pacedPort) Publish(ctx context.Context, messages []core.Message) []error {
	if p.refusals.isEmpty() {
		errs := p.PublishPort.Publish(ctx, messages)
		for i, err := range errs {
			p.note(messages[i], err, refusal{})
		}
		return errs
	}
	errs := make([]error, len(messages))
	earlier := make([]refusal, len(messages))
	var due []core.Message
	var positions []int
	for i, m := range messages {
		earlier[i], _ = p.refusals.take(eventKey{id: m.ID})
		if wait := time.Until(earlier[i].resendAt); wait > 0 {
			p.refusals.put(eventKey{id: m.ID}, earlier[i])
			errs[i] = fmt.Errorf("%w; it can be sent again in %s", earlier[i].err, units.FormatDuration(wait.Truncate(time.Second)+time.Second))
			continue
		}
		due = append(due, m)
		positions = append(positions, i)
	}
	hasFailed := len(due) < len(messages)
	if len(due) > 0 {
		for j, err := range p.PublishPort.Publish(ctx, due) {
			errs[positions[j]] = err
			p.note(due[j], err, earlier[positions[j]])
			hasFailed = true
		}
	}
	if !hasFailed {
		return nil
	}
	return errs
}

func (p *pacedPort) note(m core.Message, err error, earlier refusal) {
	if isPartlyDelivered(err) {
		count := earlier.count + 1
		p.refusals.put(eventKey{id: m.ID}, refusal{err: err, count: count, resendAt: time.Now().Add(resendPauses.Step(count))})
	}
}
