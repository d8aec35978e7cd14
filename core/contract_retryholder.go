package core

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// RetryHolder is implemented by sources that keep a retry in place, where it blocks later jobs
// until it is due. The engine asks for early delivery of those that an operator has cancelled or resumed.
type RetryHolder interface {
	// HeldRetries describes the retries that are not due yet. They are not to be settled.
	HeldRetries() []*Delivery
	// Expedite makes some of them due now. It ignores any that is not held any more.
	Expedite([]*Delivery)
}

const (
	expediteInterval = time.Second
	// leftoverInterval applies to a keyed queue without a strict order. It holds retries only if it has had one.
	leftoverInterval = 30 * time.Second
	// manyLeftovers in one round mean that the source has probably listed only a part of them.
	manyLeftovers = 100
)

// keyBlocker is the Delivery.Native of a held retry in a keyed queue. The broker keeps a key blocked whatever the
// settings of its workers are, so they must end a block that their own settings would not have caused.
type keyBlocker interface {
	// BlocksKeyFor is 0 for a job that only waits for a limit.
	BlocksKeyFor() time.Duration
}

func isLeftover(d *Delivery, s *settings) bool {
	blocker, ok := d.Native.(keyBlocker)
	if !ok || blocker.BlocksKeyFor() <= 0 {
		return false
	}
	isUnwantedHold := jobrun.IsHold(blocker.BlocksKeyFor()) && !s.HoldFailed
	return isUnwantedHold || s.Binding.RetryOrder != RetryStrict
}

// expediteRetries asks the stages about the held retries at intervals, until ctx ends.
func expediteRetries(ctx context.Context, source RetryHolder, stages *stageSet, isKeyed bool) {
	longest := expediteInterval
	if isKeyed && stages.settings.Binding.RetryOrder != RetryStrict {
		longest = leftoverInterval
	}
	// The first rounds are frequent, because the hosts with the earlier setting are still stopping.
	for interval := expediteInterval; wait.Sleep(ctx, interval); {
		var leftovers []*Delivery
		var held []*task // they only carry the tickets, and never enter the engine
		for _, d := range source.HeldRetries() {
			if isLeftover(d, stages.settings) {
				leftovers = append(leftovers, d)
				continue
			}
			job, _, err := stages.settings.jobOf(ctx, d)
			if err != nil {
				continue
			}
			t := &task{settings: stages.settings, delivery: d, job: job}
			stages.assign(t)
			held = append(held, t)
		}
		if len(leftovers) > 0 {
			source.Expedite(leftovers)
		}
		if len(leftovers) < manyLeftovers {
			interval = min(2*interval, longest)
		}
		_ = stages.callRange(0, len(stages.list), held, func(stage *Stage, tickets []*Ticket) error { // a panic is logged
			expedite(ctx, source, tickets, stage.Cancelled)
			expedite(ctx, source, tickets, stage.Resumed)
			return nil
		})
	}
}

// expedite makes those retries due that a stage's function selects. The function may be nil.
func expedite(ctx context.Context, source RetryHolder, tickets []*Ticket, selects func(context.Context, []*Ticket) []bool) {
	if selects == nil || len(tickets) == 0 {
		return
	}
	var due []*Delivery
	for i, isSelected := range selects(ctx, tickets) {
		if isSelected {
			due = append(due, tickets[i].Delivery())
		}
	}
	source.Expedite(due)
}
