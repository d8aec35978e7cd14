package core

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// witness returns nil if there is none, or if the source's counts need none.
func (e *Engine) witness() jobrun.CrashWitness {
	if e.subscription.Load().caps.CrashCount != SupportWeaker {
		return nil
	}
	return e.settings.witness
}

// countCrashes sets the crash counts of decoded tasks.
func (e *Engine) countCrashes(ctx context.Context, tasks []*task) {
	witness := e.witness()
	var redelivered []*jobrun.Custody
	for _, t := range tasks {
		if t.job == nil {
			continue
		}
		t.readCrashCounts()
		if witness != nil && t.found > 0 {
			t.custody = t.newCustody()
			redelivered = append(redelivered, t.custody)
		}
	}
	if len(redelivered) == 0 {
		return
	}
	witness.Take(ctx, redelivered)
	for _, t := range tasks {
		if t.custody != nil {
			t.found = t.custody.Crashes
		}
	}
}

func (t *task) newCustody() *jobrun.Custody {
	job := t.job
	c := &jobrun.Custody{
		Message: fmt.Sprintln(job.Attempt, job.Meta.Deferred(), t.deliveredCrashes, t.recoveries, job.Type, job.ID),
		Crashes: t.found,
	}
	if !t.delivery.Charged {
		c.Tolerated = isolateAfter - 1
	}
	return c
}

// reportLosses gives up the lost deliveries at once. Their handlers may take long to return, while other hosts
// already ask. The fetcher may still change a task that it has, so such a one is left to endCustody.
func (e *Engine) reportLosses() {
	witness := e.witness()
	if witness == nil {
		return
	}
	e.ledger.each(func(t *task) {
		if t.phase() != phaseReceived && notify.IsClosed(t.delivery.Lost) {
			t.giveUp(witness, false)
		}
	})
}

// endCustody is called for tasks that leave the engine.
func (e *Engine) endCustody(tasks []*task) {
	witness := e.witness()
	if witness == nil {
		return
	}
	for _, t := range tasks {
		if t.custody != nil || t.isLost() {
			t.giveUp(witness, t.hasLeftBroker())
		}
	}
}

// hasLeftBroker reports whether the delivered message has been removed or replaced.
func (t *task) hasLeftBroker() bool {
	isSettled := t.phase() == phaseGone && !t.isLost()
	return isSettled && (t.replaced || t.decision.Verdict != VerdictRelease || t.isYielding())
}

func (t *task) giveUp(witness jobrun.CrashWitness, isGone bool) {
	if t.job == nil || t.givenUp.Swap(true) {
		return
	}
	custody := t.custody
	if custody == nil {
		custody = t.newCustody()
	}
	witness.GiveUp(custody, isGone)
}
