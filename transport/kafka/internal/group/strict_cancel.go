package group

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

var _ core.RetryHolder = (*Source)(nil)

// HeldRetries implements core.RetryHolder. In strict order, a retry waits in memory and
// blocks the later records of its key. The engine lists these retries to find cancelled and resumed ones.
func (s *Source) HeldRetries() (held []*core.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delayed.Each(func(e *entry) {
		if e.retry != nil {
			held = append(held, e.delivery())
		}
	})
	return held
}

// Expedite implements core.RetryHolder. The next commit has the new due time, so that it outlasts a crash.
func (s *Source) Expedite(deliveries []*core.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.delayed.Drop(func(e *entry) bool {
		return slices.ContainsFunc(deliveries, func(d *core.Delivery) bool { return d.Native == e })
	}) {
		if e.part.active() {
			e.retry.Due = time.Now().UnixMilli()
			e.part.retries.Set(e.record.Offset, e.retry)
			e.part.dirty = true
			e.part.insertReady(e)
			notify.Wake(s.wakeReceive)
		}
	}
}
