package group

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

var _ core.RetryHolder = (*Source)(nil)

// HeldRetries implements core.RetryHolder. With retry_order: strict, a retry waits in memory and
// blocks the later records of its key. The engine lists these retries to find cancelled ones.
func (s *Source) HeldRetries() (held []*core.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delayed.Each(func(e *entry) {
		if e.key != nil {
			held = append(held, e.delivery())
		}
	})
	return held
}

// Expedite implements core.RetryHolder. It makes cancelled retries ready at once, so that the
// engine discards them and their keys are unblocked.
func (s *Source) Expedite(deliveries []*core.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.delayed.Drop(func(e *entry) bool {
		return slices.ContainsFunc(deliveries, func(d *core.Delivery) bool { return d.Native == e })
	}) {
		if e.part.active() {
			e.part.insertReady(e)
			notify.Wake(s.wakeReceive)
		}
	}
}
