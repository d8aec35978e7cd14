package core

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/wait"
)

// RetryHolder is implemented by sources that keep a retry in place, where it blocks later jobs
// until it is due. The engine asks for early delivery of cancelled retries, to discard them.
type RetryHolder interface {
	// HeldRetries describes the retries that are not due yet. They are not to be settled.
	HeldRetries() []*Delivery
	// Expedite makes some of them due now. It ignores any that is not held any more.
	Expedite([]*Delivery)
}

const expediteInterval = time.Second

func (e *Engine) expediteLoop(ctx context.Context, holder RetryHolder) {
	for wait.Sleep(ctx, expediteInterval) {
		var held []*task
		for _, d := range holder.HeldRetries() {
			if job, err := e.decode(d); err == nil {
				t := &task{d: d, job: job}
				e.assignStages(t)
				held = append(held, t)
			}
		}
		_ = e.callStages(0, len(e.stages), held, func(s *Stage, tickets []*Ticket) error { // a panic is logged
			if s.Cancelled == nil || len(tickets) == 0 {
				return nil
			}
			var due []*Delivery
			for i, cancelled := range s.Cancelled(ctx, tickets) {
				if cancelled {
					due = append(due, tickets[i].Delivery())
				}
			}
			holder.Expedite(due)
			return nil
		})
	}
}
