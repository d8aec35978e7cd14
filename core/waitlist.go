package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/notify"
)

// waitList holds the tasks that cannot start yet, in one queue for each thing that they wait
// for. The admitter's mu guards it.
type waitList struct {
	queues  map[waitKey]*waitQueue
	nextDue time.Time // no queue is due earlier
	// woken is applied between stage calls, so that it also reaches the tasks that a call in
	// progress has refused.
	woken map[waitKey]struct{}

	size, keyed, postponable int // tasks in all, with a Wait.Key, and that may be postponed
	keeping, keepingBytes    int // postponable tasks with a Wait.Keep, and their size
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
	tasks []*task   // in order of arrival
	due   time.Time // of the next try; a pool's queue is served by reserveLoop instead
	batch int       // tasks in the next try; doubles while they pass
	keep  int       // the latest Wait.Keep
}

func byArrival(a, b *task) int { return cmp.Compare(a.arrival, b.arrival) }

func (t *task) postponable() bool { return !t.ordered && t.waitsFor.postpones() }

// endWait makes a task count as runnable again.
func (t *task) endWait() *task {
	if t.wait != nil {
		t.wait = nil
		t.flow.incRunnable()
	}
	return t
}

func (l *waitList) count(t *task, n int) {
	l.size += n
	if t.waitsFor.key != "" {
		l.keyed += n
	}
	if t.postponable() {
		l.postponable += n
	}
	if t.postponable() && t.wait.Keep > 0 {
		l.keeping, l.keepingBytes = l.keeping+n, l.keepingBytes+n*len(t.d.Body)
	}
}

func (l *waitList) add(t *task, now time.Time) {
	q := l.queues[t.waitsFor]
	if q == nil {
		if l.queues == nil {
			l.queues = map[waitKey]*waitQueue{}
		}
		q = &waitQueue{waitKey: t.waitsFor}
		l.queues[t.waitsFor] = q
	}
	if t.waitingSince.IsZero() {
		t.waitingSince = now
	}
	at, _ := slices.BinarySearchFunc(q.tasks, t, byArrival)
	q.tasks, q.keep = slices.Insert(q.tasks, at, t), t.wait.Keep
	l.count(t, 1)
	if q.pool != nil {
		notify.Wake(q.pool.wanted)
		return
	}
	// Later arrivals must not keep moving the first task's next try.
	if due := now.Add(max(t.wait.Retry, time.Millisecond)); at == 0 || due.Before(q.due) {
		q.due, q.batch = due, max(q.batch/4, keptPerKey)
	}
	if q.due.Before(l.nextDue) {
		l.nextDue = q.due
	}
}

// wake makes a queue due at the next takeDue.
func (l *waitList) wake(key waitKey) {
	if l.woken == nil {
		l.woken = map[waitKey]struct{}{}
	}
	l.woken[key] = struct{}{}
}

// takeDue removes up to limit tasks from the front of the queues that are due.
func (l *waitList) takeDue(now time.Time, limit int) (due []*task) {
	for key := range l.woken {
		if q := l.queues[key]; q != nil {
			q.due, l.nextDue = now, now
		}
	}
	if clear(l.woken); now.Before(l.nextDue) {
		return nil
	}
	l.nextDue = now.Add(time.Hour)
	for _, q := range l.queues {
		if q.pool != nil {
			continue
		}
		if !now.Before(q.due) && len(due) < limit {
			due = append(due, l.takeFirst(q, min(q.batch, limit-len(due)))...)
			q.batch = min(2*q.batch, maxAdmitBatch)
		}
		if len(q.tasks) > 0 && q.due.Before(l.nextDue) {
			l.nextDue = q.due
		}
	}
	slices.SortFunc(due, byArrival)
	return due
}

func (l *waitList) takeFirst(q *waitQueue, n int) []*task {
	first := slices.Clone(q.tasks[:min(n, len(q.tasks))])
	for _, t := range first {
		l.count(t, -1)
		t.endWait()
	}
	if q.tasks = slices.Delete(q.tasks, 0, len(first)); len(q.tasks) == 0 {
		delete(l.queues, q.waitKey)
	}
	return first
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
	for key, q := range l.queues {
		position := -1
		q.tasks = slices.DeleteFunc(q.tasks, func(t *task) bool {
			if position++; !match(q, position, t) {
				return false
			}
			l.count(t, -1)
			removed = append(removed, t.endWait())
			return true
		})
		if len(q.tasks) == 0 {
			delete(l.queues, key)
		}
	}
	return removed
}

func (l *waitList) all() (tasks []*task) {
	for _, q := range l.queues {
		tasks = append(tasks, q.tasks...)
	}
	return tasks
}

// unannounced returns an EventWaiting for each task that has waited since the given time,
// once per reason.
func (l *waitList) unannounced(since time.Time) (events []Event) {
	for _, t := range l.all() {
		if t.announced != t.wait.Reason && !t.waitingSince.After(since) {
			t.announced = t.wait.Reason
			events = append(events, Event{Kind: EventWaiting, Job: t.job, Type: t.pattern, Reason: t.announced})
		}
	}
	return events
}
