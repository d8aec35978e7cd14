package group

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// In strict order, one record per key is in flight, and a failed record is retried in
// place: it stays uncommitted, and its counters and due time go into the commit metadata. An ordered job
// that yields at a checkpoint stays in place in the same way, with any retry_order.

// keyQueue holds the records that wait for the oldest unfinished record of their key.
type keyQueue struct {
	key     string
	blocked []*entry
}

// isStrictFor reports whether a strict order applies to r. A delayed or replayed job has no place in it.
func (p *partition) isStrictFor(r *kgo.Record) bool {
	return p.strict || (p.keys != nil && message.Due(r).IsZero())
}

// enqueue schedules a record that has no delay, or blocks it behind its key.
func (p *partition) enqueue(e *entry) {
	if key, ordered := p.strictKey(e.record); ordered {
		e.detach() // it may wait for a long time
		if p.kind == jobTopic {
			// It may lie below a dispatch limit without having run.
			e.crashes = p.crashes.RecordCount(e.record.Offset)
		}
		e.key = p.keys[key]
		if e.key != nil {
			e.key.blocked = append(e.key.blocked, e)
			p.blocked++
			p.blockedBytes += len(e.record.Value)
			return
		}
		e.key = &keyQueue{key: key}
		p.keys[key] = e.key
	}
	p.schedule(e)
}

// strictKey returns the ordering key of r, derived as in the engine. Only the engine can decode
// another program's message, so that has none but its record key.
func (p *partition) strictKey(r *kgo.Record) (key string, ordered bool) {
	cfg := p.source.cfg
	switch {
	case !p.isStrictFor(r):
		return "", false
	case cfg.Binding.Ordering == core.OrderingPartition:
		return "", true
	case cfg.Strict == queue.StrictOwn && cfg.Binding.Content == core.ContentMixed && publishedKey(r) == "":
		return "", false
	case len(r.Key) > 0 || cfg.Foreign:
		return string(r.Key), len(r.Key) > 0
	}
	key = publishedKey(r)
	return key, key != ""
}

// publishedKey returns the ordering key in an envelope, or "".
func publishedKey(r *kgo.Record) string {
	if !mentionsPartitionKey(r.Value) {
		return ""
	}
	job, err := core.DecodeAny(r.Value)
	if err != nil {
		return ""
	}
	return job.Meta.PartitionKey()
}

// unblockKey schedules the next record of a key after the previous one has finished.
func (p *partition) unblockKey(q *keyQueue) {
	if q == nil {
		return
	}
	if len(q.blocked) == 0 {
		delete(p.keys, q.key)
		return
	}
	p.blockedBytes -= len(q.blocked[0].record.Value)
	p.schedule(q.blocked[0])
	q.blocked[0] = nil
	q.blocked = q.blocked[1:]
	p.blocked--
	notify.Wake(p.source.wakeReceive)
}

// schedule makes a record ready, at once or when its retry is due.
func (p *partition) schedule(e *entry) {
	if !p.active() {
		return
	}
	if e.retry != nil && e.retry.Due > time.Now().UnixMilli() {
		p.source.delayed.Add(time.UnixMilli(e.retry.Due), e)
		return
	}
	p.insertReady(e)
}

// retryInPlace schedules another attempt of e and calls done with the result of the next commit.
// The attempt does not start before its state is committed.
func (s *Source) retryInPlace(e *entry, item *core.Settlement, done func(error)) {
	retry, err := nextRetry(e, item)
	if err != nil {
		done(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := e.part
	if p.stale {
		done(core.ErrStale)
		return
	}
	if !e.finished { // the engine settles again after a failed commit
		e.finished = true
		p.endFlight(e)
		p.retries.Set(retry.Offset, retry)
		p.crashes.Drop(retry.Offset)
		r := *e.record
		r.Value = item.Next
		p.schedule(&entry{part: p, record: &r, key: e.key, retry: retry})
		p.resumeIfRoom()
		notify.Wake(s.wakeReceive)
	}
	p.onCommit(done)
}

// nextRetry returns the retry state of e after a settlement. The release of an isolated job may
// carry the body from the log, which lacks the counters, so they come from the current state.
func nextRetry(e *entry, item *core.Settlement) (*offsets.Retry, error) {
	if item.Progressed {
		// A due time that is rounded up to the next millisecond would let the later records go first.
		return newRetry(e.record.Offset, item.Next, time.Now().Add(-time.Millisecond))
	}
	if item.Verdict == core.VerdictRelease && e.retry != nil {
		return e.retry.WithoutCrash(), nil
	}
	return newRetry(e.record.Offset, item.Next, time.Now().Add(item.Delay))
}

func newRetry(offset int64, envelope []byte, due time.Time) (*offsets.Retry, error) {
	job, err := core.DecodeAny(envelope)
	if err != nil {
		return nil, fmt.Errorf("decode the next envelope of offset %d: %w", offset, err)
	}
	return &offsets.Retry{Offset: offset, Due: message.CeilMillis(due), Attempt: job.Attempt, Deferred: job.Meta.Deferred(), Crashes: job.Meta.Crashes()}, nil
}
