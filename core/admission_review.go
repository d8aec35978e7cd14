package core

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

// Limits for unordered jobs that wait in memory. Ordered jobs wait without limit.
const (
	// The first keptPerKey jobs of a key stay, so that they can use its next free turn.
	keptPerKey = 2
	// Wait.Keep adds up to maxKept jobs or keptBytes to the budget.
	maxKept   = 256
	keptBytes = 4 << 20
	// The others are postponed after shortWait, or as soon as the budget is exceeded.
	shortWait = time.Second
	// No job stays longer than maxWait, because brokers limit the time until an
	// acknowledgement. With priority levels, a more urgent job may also have arrived.
	maxWait         = time.Minute
	maxPriorityWait = 5 * time.Second
)

// attachStages lets each stage wake its waiting jobs.
func (a *admitter) attachStages() {
	for stage, s := range a.e.stages {
		if s.Attach == nil {
			continue
		}
		s.Attach(func(key string) {
			a.mu.Lock()
			a.waits.wake(waitKey{stage: stage, key: key})
			a.waits.wake(waitKey{stage: stage, key: key, stay: true})
			a.mu.Unlock()
			notify.Wake(a.wake)
		})
	}
}

// budgetLocked is how many jobs may wait beyond the fetch window now.
func (a *admitter) budgetLocked() int {
	if a.waits.keeping == 0 || a.e.caps.NoPrefetch || a.e.prefetch.fixed {
		return a.budget
	}
	return a.budget + min(maxKept, keptBytes/max(a.waits.keepingBytes/a.waits.keeping, 1))
}

// review ends the waits that must not continue, and adjusts fetching to the remaining ones.
func (a *admitter) review(ctx context.Context) {
	e, now := a.e, time.Now()
	var ended, overdue, surplus []*task
	var announce []Event
	a.mu.Lock()
	budget := a.budgetLocked()
	if over := a.waits.postponable > budget; over || now.Sub(a.reviewedAt) >= reviewInterval {
		a.reviewedAt = now
		ended = a.waits.remove(func(_ *waitQueue, _ int, t *task) bool { return t.unstartable() })
		overdue, surplus = a.removeOverdueLocked(now), a.removeSurplusLocked(now, budget)
		announce = a.waits.unannounced(now.Add(-reviewInterval))
	}
	keyed, stalled := a.waits.keyed, a.waits.size > a.waits.keyed
	a.mu.Unlock()

	for _, t := range ended {
		if !e.decideUnstartable(t) { // the clock was set back
			e.offer(t)
		}
	}
	for i := range announce {
		e.emit(&announce[i])
	}
	e.requeue(overdue)
	a.postpone(ctx, surplus)
	held := min(int(e.completer.holding.Load()), e.Concurrency()+max(e.cfg.Prefetch, 0)) // one window at most
	a.adjustFetching(min(keyed, budget)+held, budget+held, stalled, now)
}

// removeOverdueLocked removes the tasks to requeue. A queue leaves whole, to keep its order.
func (a *admitter) removeOverdueLocked(now time.Time) []*task {
	limit := maxWait
	if a.e.cfg.Binding.Priority == PriorityLevels {
		limit = maxPriorityWait
	}
	if a.e.caps.Lanes || a.e.cfg.Binding.Ordering != OrderingNone {
		return nil
	}
	overdue := false
	return a.waits.remove(func(q *waitQueue, position int, t *task) bool {
		if position == 0 {
			overdue = !q.postpones() && now.Sub(t.waitingSince) > limit
		}
		return overdue && t.admission == nil
	})
}

// removeSurplusLocked removes the tasks to postpone.
func (a *admitter) removeSurplusLocked(now time.Time, budget int) []*task {
	over := a.waits.postponable > budget
	share := budget / 2 / max(len(a.waits.queues), 1) // the other half is for new arrivals
	surplus := a.waits.remove(func(q *waitQueue, position int, t *task) bool {
		kept := max(min(q.keep, share), keptPerKey)
		return t.postponable() && (q.due.Sub(t.waitingSince) > maxWait ||
			position >= kept && t.d.Found.N == 0 && (over || now.Sub(t.waitingSince) > shortWait))
	})
	if a.waits.postponable <= budget {
		return surplus
	}
	// Postponing resets the broker's delivery count, which detects poison jobs, so
	// redelivered jobs are the last to leave.
	rank := func(x, y *task) int { return cmp.Or(cmp.Compare(y.d.Found.N, x.d.Found.N), byArrival(x, y)) }
	candidates := slices.DeleteFunc(a.waits.all(), func(t *task) bool { return !t.postponable() })
	slices.SortFunc(candidates, rank)
	return append(surplus, a.waits.remove(func(_ *waitQueue, _ int, t *task) bool {
		return t.postponable() && rank(t, candidates[budget]) >= 0 && (budget > 0 || t.d.Found.N == 0)
	})...)
}

// postpone returns tasks to the broker, with the delays that their stages propose.
func (a *admitter) postpone(ctx context.Context, all []*task) {
	byStage := map[int][]*task{}
	for _, t := range all {
		byStage[t.waitsFor.stage] = append(byStage[t.waitsFor.stage], t)
	}
	for stage, tasks := range byStage {
		var delays []time.Duration
		_ = a.e.callStage(stage, tasks, func(s *Stage, tickets []*Ticket) error { // a panic is logged
			if s.Postpone != nil {
				delays = s.Postpone(ctx, tickets)
			}
			return nil
		})
		for i, t := range tasks {
			wait := t.tickets[stage].wait
			delay := max(wait.Retry, shortWait)
			if i < len(delays) {
				delay = delays[i]
			}
			if deadline, set := t.job.Meta.Deadline(); set { // it expires when it returns
				delay = max(min(delay, time.Until(deadline)), 0)
			}
			a.e.decide(t, postponed(t.job, delay, wait.Reason))
		}
	}
}

// adjustFetching lets the engine fetch extra jobs in place of those that wait for admission or a commit.
func (a *admitter) adjustFetching(extra, budget int, stalled bool, now time.Time) {
	needed := min(extra, 1) * a.budget
	for needed > 0 && needed <= extra && needed < budget {
		needed = min(2*needed, budget)
	}
	if needed >= a.reserved || now.Sub(a.waitedAt) > healthInterval { // resizing is costly
		if a.waitedAt = now; needed != a.reserved {
			a.reserved = needed
			a.e.prefetch.reserve(needed)
		}
	}
	grown, resumed := a.extra.Swap(int64(extra)) < int64(extra), a.stalled.Swap(stalled) && !stalled
	if grown || resumed {
		a.e.wakeFetcher()
	}
}
