package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// waitList holds the tasks that cannot start yet, in one queue for each thing that they wait
// for. It belongs to the admitter, whose lock guards it.
type waitList struct {
	queues  map[waitKey]*waitQueue
	nextDue time.Time // no queue is due earlier
	// woken is applied between stage calls, so that it also reaches the tasks that a call in
	// progress has refused.
	woken map[waitKey]struct{}

	load        flow.WaitLoad
	postponable int // tasks that may be postponed
}

// waitKey identifies a queue: a stage's Wait.Key, or a pool.
type waitKey struct {
	stage int
	key   string
	stay  bool // see Wait.Stay
	pool  *poolWaiter
}

// postpones reports whether a long queue moves to the broker's delay queue.
func (k waitKey) postpones() bool { return k.key != "" && !k.stay && k.pool == nil }

type waitQueue struct {
	waitKey
	tasks []*task // sorted with byWaitOrder
	// due is the time of the next try. A pool's queue does not use it, because reserveWorkers serves that.
	due   time.Time
	batch int // tasks in the next try; doubles while they pass
	keep  int // the latest Wait.Keep
	// refusedAt is when a stage last refused its first task.
	refusedAt time.Time
}

func newWaitList() waitList {
	return waitList{queues: map[waitKey]*waitQueue{}, woken: map[waitKey]struct{}{}}
}

// byWaitOrder orders waiting tasks by their priority, and then by their arrival. A Charged copy comes first, because the job that it
// replaces was admitted already.
func byWaitOrder(a, b *task) int {
	switch {
	case a.delivery.Charged && !b.delivery.Charged:
		return -1
	case b.delivery.Charged && !a.delivery.Charged:
		return 1
	}
	return cmp.Or(cmp.Compare(a.level(), b.level()), byArrival(a, b))
}

// level is lowest for the most urgent task. It is equal for all tasks of a process without priorities.
func (t *task) level() Priority {
	if t.settings.Binding.Priority != PriorityLevels {
		return PriorityNormal
	}
	priority, _ := t.job.Meta.Priority()
	return priority
}

// isPostponable reports whether a task may be postponed as a surplus. For a Charged copy, see
// mustNotWait.
func (t *task) isPostponable() bool {
	return !t.staysInMemory() && t.waitsFor.postpones() && !t.delivery.Charged
}

// count adds a task to the counts, or subtracts it if n is -1.
func (l *waitList) count(t *task, n int) {
	if t.waitsFor.key == "" {
		l.load.Unkeyed += n
	} else {
		l.load.Keyed += n
	}
	if !t.isPostponable() {
		return
	}
	l.postponable += n
	if t.wait.Keep > 0 {
		l.load.Keeping += n
		l.load.KeepingBytes += n * t.size()
	}
}

func (l *waitList) add(t *task, now time.Time) {
	t.moveTo(phaseWaiting)
	if t.waitingSince.IsZero() {
		t.waitingSince = now
	}
	q := l.queues[t.waitsFor]
	if q == nil {
		q = &waitQueue{waitKey: t.waitsFor}
		l.queues[t.waitsFor] = q
	}
	position, _ := slices.BinarySearchFunc(q.tasks, t, byWaitOrder)
	q.tasks = slices.Insert(q.tasks, position, t)
	q.keep = t.wait.Keep
	l.count(t, 1)
	if q.pool != nil {
		notify.Wake(q.pool.wanted)
		return
	}
	if position == 0 {
		q.refusedAt = now
	}
	// Later arrivals must not keep moving the first task's next try.
	due := now.Add(max(t.wait.Retry, time.Millisecond))
	if position == 0 || due.Before(q.due) {
		q.due = due
		q.batch = max(q.batch/4, keptPerKey)
	}
	l.noteDue(q)
}

func (l *waitList) noteDue(q *waitQueue) {
	if q.due.Before(l.nextDue) {
		l.nextDue = q.due
	}
}

// wake makes a queue due at the next takeDue.
func (l *waitList) wake(key waitKey) { l.woken[key] = struct{}{} }

// takeDue removes up to limit tasks from the front of the queues that are due.
func (l *waitList) takeDue(now time.Time, limit int) (due []*task) {
	for key := range l.woken {
		if q, ok := l.queues[key]; ok {
			q.due = now
			l.noteDue(q)
		}
	}
	clear(l.woken)
	if now.Before(l.nextDue) {
		return nil
	}
	l.nextDue = now.Add(time.Hour)
	l.advanceUrgent(now)
	for _, q := range l.queues {
		if q.pool != nil {
			continue
		}
		if !now.Before(q.due) && len(due) < limit {
			due = append(due, l.takeFirst(q, min(q.batch, limit-len(due)))...)
			q.batch = min(2*q.batch, maxAdmitBatch)
		}
		if len(q.tasks) > 0 {
			l.noteDue(q)
		}
	}
	slices.SortFunc(due, byWaitOrder)
	return due
}

// takeFirst removes up to n tasks that are to try again.
func (l *waitList) takeFirst(q *waitQueue, n int) []*task {
	first := slices.Clone(q.tasks[:min(n, len(q.tasks))])
	for _, t := range first {
		l.count(t, -1)
		t.wait = nil
	}
	q.tasks = slices.Delete(q.tasks, 0, len(first))
	l.dropIfEmpty(q)
	return first
}

func (l *waitList) dropIfEmpty(q *waitQueue) {
	if len(q.tasks) == 0 {
		delete(l.queues, q.waitKey)
	}
}

// retryNow makes every queue due.
func (l *waitList) retryNow() {
	l.nextDue = time.Now()
	for _, q := range l.queues {
		q.due = l.nextDue
	}
}

// remove removes the tasks that match. It visits each queue from its front.
func (l *waitList) remove(match func(q *waitQueue, position int, t *task) bool) (removed []*task) {
	for _, q := range l.queues {
		position := -1
		removed = append(removed, extract(&q.tasks, func(t *task) bool {
			position++
			return match(q, position, t)
		})...)
		l.dropIfEmpty(q)
	}
	for _, t := range removed {
		l.count(t, -1)
	}
	return removed
}

func (l *waitList) removeIf(match func(*task) bool) []*task {
	return l.remove(func(_ *waitQueue, _ int, t *task) bool { return match(t) })
}

func (l *waitList) all() (tasks []*task) {
	for _, q := range l.queues {
		tasks = append(tasks, q.tasks...)
	}
	return tasks
}

// waiters describes the tasks that have waited since the given time. Those that wait for a pool's
// worker are left out, like those that wait for a slot.
func (l *waitList) waiters(since time.Time) (all []snapshot.Waiter) {
	for _, t := range l.all() {
		if t.waitsFor.pool != nil || t.waitingSince.After(since) {
			continue
		}
		all = append(all, t.waiter())
	}
	return all
}

func (t *task) waiter() snapshot.Waiter {
	due, known := t.job.DueAt()
	if !known {
		due = t.waitingSince
	}
	return snapshot.Waiter{Reason: t.wait.Reason, Label: t.wait.Label, Due: due}
}

// unannounced returns an eventkind.Waiting for each task that has waited since the given time,
// once per reason.
func (l *waitList) unannounced(since time.Time) (events []Event) {
	for _, t := range l.all() {
		if t.announced != t.wait.Reason && !t.waitingSince.After(since) {
			t.announced = t.wait.Reason
			events = append(events, Event{Kind: eventkind.Waiting, Job: t.job, Type: t.pattern, Reason: t.announced})
		}
	}
	return events
}
