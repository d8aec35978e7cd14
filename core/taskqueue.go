package core

import "sync"

// taskQueue is the FIFO queue of tasks that wait for a worker.
//
// Idle workers wake in a chain: each wakes the next only if tasks remain. This avoids needless
// wake-ups when two workers can keep up with very fast jobs. If handlers block, the whole chain
// still wakes within microseconds.
type taskQueue struct {
	mu       sync.Mutex
	nonEmpty sync.Cond
	items    []*task
	head     int
	idle     int  // workers blocked in pop
	waking   bool // a worker was signalled and has not resumed yet
	closed   bool
	ticks    int // calls of tick
	workers  int // wanted
	surplus  int // workers that must exit before another task starts
}

func newTaskQueue() *taskQueue {
	q := &taskQueue{}
	q.nonEmpty.L = &q.mu
	return q
}

func (q *taskQueue) push(tasks ...*task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.head > 0 && len(q.items)+len(tasks) > cap(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	for _, t := range tasks {
		t.queuedAt = q.ticks
	}
	q.items = append(q.items, tasks...)
	q.wakeLocked()
}

// tick advances the queue's clock and returns how many ticks the oldest task has
// waited, or 0 if the queue is empty.
func (q *taskQueue) tick() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ticks++
	if q.head == len(q.items) {
		return 0
	}
	return q.ticks - q.items[q.head].queuedAt
}

// wakeLocked wakes one more worker if there is a task and a worker for it.
func (q *taskQueue) wakeLocked() {
	if q.head < len(q.items) && q.idle > 0 && !q.waking {
		q.waking = true
		q.nonEmpty.Signal()
	}
}

// pop blocks for a task and marks it running. It returns nil if the worker must exit: the queue
// is closed and empty, or there are too many workers.
func (q *taskQueue) pop() *task {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.head == len(q.items) || q.surplus > 0 {
		if q.surplus > 0 {
			q.surplus--
			q.wakeLocked()
			return nil
		}
		if q.closed {
			return nil
		}
		q.idle++
		q.nonEmpty.Wait()
		q.idle--
		q.waking = false
	}
	t := q.items[q.head]
	q.items[q.head] = nil
	q.head++
	q.wakeLocked()
	t.state.Store(taskRunning)
	return t
}

// resize sets the number of workers and returns how many to start.
func (q *taskQueue) resize(workers int) (start int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	missing := workers - q.workers - q.surplus
	q.workers, q.surplus = workers, max(-missing, 0)
	q.nonEmpty.Broadcast()
	return max(missing, 0)
}

// first returns the task that has waited longest, or nil.
func (q *taskQueue) first() *task {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.head == len(q.items) {
		return nil
	}
	return q.items[q.head]
}

// drain removes and returns the queued tasks, except those that match keep, which may be nil.
func (q *taskQueue) drain(keep func(*task) bool) []*task {
	q.mu.Lock()
	defer q.mu.Unlock()
	var out []*task
	kept := make([]*task, 0, len(q.items)-q.head)
	for _, t := range q.items[q.head:] {
		if keep != nil && keep(t) {
			kept = append(kept, t)
		} else {
			out = append(out, t)
		}
	}
	q.items, q.head = kept, 0
	return out
}

func (q *taskQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.nonEmpty.Broadcast()
}
