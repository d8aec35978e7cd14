package core

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// Limits for unordered jobs that wait in memory. Ordered jobs wait without limit, except in a keyed queue.
const (
	// The first keptPerKey jobs of a key stay, so that they can use its next free permit or token.
	keptPerKey = 2
	// The others are postponed after shortWait, or as soon as the budget is exceeded.
	shortWait = time.Second
	// No job stays longer than maxWait, because brokers limit the time until an
	// acknowledgement. With priority levels, a more urgent job may also have arrived.
	maxWait         = time.Minute
	maxPriorityWait = 5 * time.Second
)

// endedWaits lists the tasks that recheckWaits has removed from the wait list.
type endedWaits struct {
	// The obstructed tasks are cancelled, lost or expired. Each has its decision.
	obstructed []*task
	// The recovered tasks were in flight during a crash, and are to be replaced at the broker.
	recovered []*task
	// The overdue tasks have waited too long, and are to be requeued.
	overdue []*task
	// The surplus tasks may not stay in memory, and are to be postponed.
	surplus []*task
	events  []Event
}

// recheckWaits ends the waits that must not continue, and reports the remaining ones to the budget.
func (a *admitter) recheckWaits(ctx context.Context) {
	result := a.removeEnded(time.Now())
	for _, t := range result.obstructed {
		a.engine.decide(t, t.decision)
	}
	for i := range result.events {
		a.events.emit(&result.events[i])
	}
	for _, t := range result.recovered {
		a.engine.decide(t, t.postponement(0))
	}
	a.engine.requeueSurplus(result.overdue)
	a.postpone(ctx, a.applyKeyLimits(result.surplus))
	a.updateStandby()
	a.engine.onLoadChange()
}

func (a *admitter) removeEnded(now time.Time) (result endedWaits) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.publishLoadLocked()
	limit := a.engine.budget().Waiting
	if a.waits.postponable <= limit && now.Sub(a.waitsRecheckedAt) < waitRecheckInterval {
		return result
	}
	a.waitsRecheckedAt = now
	result.obstructed = a.waits.removeIf(func(t *task) (ended bool) {
		t.decision, ended = t.obstacle()
		return ended
	})
	if a.engine.storesPostponedEnvelope() {
		result.recovered = a.waits.removeIf(func(t *task) bool { return !t.staysInMemory() && t.mustNotWait(now) })
	}
	if !a.engine.mustKeepOrder() {
		result.overdue = a.removeOverdueLocked(now)
	}
	result.surplus = a.removeSurplusLocked(now, limit)
	result.events = a.announceLocked(now)
	a.publishLoadLocked()
	return result
}

// announceLocked returns the events about the tasks that have waited for waitRecheckInterval.
func (a *admitter) announceLocked(now time.Time) []Event {
	since := now.Add(-waitRecheckInterval)
	events := a.waits.unannounced(since)
	if a.waitersEmittedAt.After(since) {
		return events
	}
	waiters := append(a.waits.waiters(since), a.standby.requeued...)
	if len(waiters) > 0 {
		a.waitersEmittedAt = now
		events = append(events, Event{Kind: eventkind.Waiters, Waiters: waiters})
	}
	return events
}

func (a *admitter) publishLoadLocked() {
	if a.waits.load != *a.load.Load() {
		a.load.Store(new(a.waits.load))
	}
}

// removeOverdueLocked removes the tasks to requeue. A queue leaves whole, to keep its order. A job
// of a lane stays, because no other consumer could take it.
func (a *admitter) removeOverdueLocked(now time.Time) []*task {
	limit := maxWait
	if a.settings.Binding.Priority == PriorityLevels {
		limit = maxPriorityWait
	}
	overdue := false
	return a.waits.remove(func(q *waitQueue, position int, t *task) bool {
		if position == 0 {
			overdue = t.lane == nil && !q.postpones() && now.Sub(t.waitingSince) > limit
		}
		return overdue
	})
}

// removeSurplusLocked removes the tasks to postpone, so that at most limit such tasks remain.
func (a *admitter) removeSurplusLocked(now time.Time, limit int) []*task {
	overLimit := a.waits.postponable > limit
	share := limit / 2 / max(len(a.waits.queues), 1) // the other half is for new arrivals
	surplus := a.waits.remove(func(q *waitQueue, position int, t *task) bool {
		if t.waitsForOwnKey {
			// As a rule it stays, because it would only be fetched again. But while a key has too many jobs here,
			// the source delivers none of them, not even an urgent one.
			mustLeave := overLimit || a.settings.Binding.Priority == PriorityLevels
			return t.isPostponable() && mustLeave && position >= q.keptAtBroker(share)
		}
		kept := position < max(min(q.keep, share), keptPerKey)
		waitsLong := now.Sub(t.waitingSince) > shortWait
		waitsTooLong := q.due.Sub(t.waitingSince) > maxWait
		mustMakeRoom := !kept && (overLimit || waitsLong)
		return t.isPostponable() && (waitsTooLong || mustMakeRoom)
	})
	if a.waits.postponable <= limit {
		return surplus
	}
	// There are too many keys to keep the first jobs of each, so the latest arrivals leave.
	candidates := slices.DeleteFunc(a.waits.all(), func(t *task) bool { return !t.isPostponable() })
	slices.SortFunc(candidates, byArrival)
	latest := a.waits.removeIf(func(t *task) bool { return t.isPostponable() && t.arrival >= candidates[limit].arrival })
	return append(surplus, latest...)
}

// postpone returns tasks to the broker, with the delays that their stages propose.
func (a *admitter) postpone(ctx context.Context, all []*task) {
	byStage := map[int][]*task{}
	for _, t := range all {
		byStage[t.waitsFor.stage] = append(byStage[t.waitsFor.stage], t)
	}
	for stage, tasks := range byStage {
		delays := a.stages.postpone(ctx, stage, tasks)
		for i, t := range tasks {
			delay := max(t.wait.Retry, shortWait)
			if i < len(delays) {
				delay = delays[i]
			}
			if deadline, ok := t.job.Meta.Deadline(); ok { // the job must return by its deadline, so that it expires on time
				delay = max(min(delay, time.Until(deadline)), 0)
			}
			a.engine.decide(t, t.postponement(delay))
		}
	}
}
