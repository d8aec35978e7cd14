package core

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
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

// expediteCancelled asks the stages about the held retries at intervals, until ctx ends.
func expediteCancelled(ctx context.Context, source RetryHolder, stages *stageSet) {
	for wait.Sleep(ctx, expediteInterval) {
		var held []*task // they only carry the tickets, and never enter the engine
		for _, d := range source.HeldRetries() {
			job, _, err := stages.settings.jobOf(ctx, d)
			if err != nil {
				continue
			}
			t := &task{settings: stages.settings, delivery: d, job: job}
			stages.assign(t)
			held = append(held, t)
		}
		_ = stages.callRange(0, len(stages.list), held, func(stage *Stage, tickets []*Ticket) error { // a panic is logged
			if stage.Cancelled == nil || len(tickets) == 0 {
				return nil
			}
			var due []*Delivery
			for i, cancelled := range stage.Cancelled(ctx, tickets) {
				if cancelled {
					due = append(due, tickets[i].Delivery())
				}
			}
			source.Expedite(due)
			return nil
		})
	}
}
