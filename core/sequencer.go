package core

import (
	"slices"
	"sync"
	"sync/atomic"
)

// sequencer lets the jobs of an ordering key run one at a time, in delivery order. It holds the
// jobs that wait for an earlier one. It has no goroutine and calls no other part: its methods
// return the tasks that may go on.
type sequencer struct {
	ordering Ordering

	// requeuing counts the sequences that have requeued one job of a batch and not yet the others.
	requeuing atomic.Int64

	mu   sync.Mutex
	open map[orderingKey]*sequence
}

// sequence is the state of one ordering key. The sequencer's lock guards it.
type sequence struct {
	key     orderingKey
	waiting []*task
	active  int // jobs that have gone on and not ended; more than one only in a bulk call

	// Consecutive jobs can share a bulk call. Each goes on when the previous one has joined it.
	batch    *batch    // that the active jobs have joined
	joinable *bulkType // set while the last of them has joined and the next may follow
	requeued bool      // one of them was requeued, so the later ones must be too
}

// orderingKey identifies a sequence: a key within a lane, a whole lane, or the whole queue if
// zero.
type orderingKey struct {
	lane Lane
	key  string
}

func newSequencer(ordering Ordering) *sequencer {
	return &sequencer{ordering: ordering, open: map[orderingKey]*sequence{}}
}

// keyOf returns the task's ordering key, if it has one.
func (s *sequencer) keyOf(t *task) (key orderingKey, ordered bool) {
	switch s.ordering {
	case OrderingKey:
		key = orderingKey{lane: t.delivery.Lane, key: t.delivery.Key}
		if key.key == "" {
			key.key = t.job.Meta.PartitionKey()
		}
		return key, key.key != ""
	case OrderingPartition:
		return orderingKey{lane: t.delivery.Lane}, true
	case OrderingQueue:
		return orderingKey{}, true
	}
	return orderingKey{}, false
}

// enter adds tasks to their sequences and returns those that may go on. The result reuses the
// memory of tasks.
func (s *sequencer) enter(tasks []*task) []*task {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(tasks, s.keepLocked)
}

// keepLocked adds a task to its sequence and reports whether it has to wait.
func (s *sequencer) keepLocked(t *task) bool {
	key, ordered := s.keyOf(t)
	if !ordered {
		return false
	}
	t.ordered = true
	t.sequence = s.open[key]
	if t.sequence == nil {
		t.sequence = &sequence{key: key, active: 1}
		s.open[key] = t.sequence
		return false
	}
	if len(t.sequence.waiting) == 0 && t.sequence.follow(t) {
		return false
	}
	t.moveTo(phaseSequenced)
	t.sequence.waiting = append(t.sequence.waiting, t)
	return true
}

// leave records that an active job has ended. It returns the next job of the sequence, if that may
// go on. requeued is set if the job returns to the broker. fetchResumes is set if the sequence has
// ceased to count in requeuing.
func (s *sequencer) leave(q *sequence, requeued bool) (next *task, fetchResumes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q.joinable = nil
	q.active--
	if q.active > 0 {
		s.setRequeuedLocked(q, q.requeued || requeued)
		return nil, false
	}
	fetchResumes = q.requeued
	s.setRequeuedLocked(q, false)
	if len(q.waiting) == 0 {
		delete(s.open, q.key)
		return nil, fetchResumes
	}
	q.active = 1
	q.batch = nil
	return q.takeFirst(), fetchResumes
}

func (s *sequencer) setRequeuedLocked(q *sequence, requeued bool) {
	switch {
	case requeued && !q.requeued:
		s.requeuing.Add(1)
	case !requeued && q.requeued:
		s.requeuing.Add(-1)
	}
	q.requeued = requeued
}

func (q *sequence) takeFirst() *task {
	first := q.waiting[0]
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	return first
}

// withdraw implements holder.
func (s *sequencer) withdraw(match func(*task) bool) (tasks []*task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.open {
		tasks = append(tasks, q.withdraw(match)...)
	}
	return tasks
}

// withdrawBehind removes the jobs that wait for an active job.
func (s *sequencer) withdrawBehind(t *task) []*task {
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.sequence.withdraw(everyTask)
}

func (q *sequence) withdraw(match func(*task) bool) []*task {
	tasks := extract(&q.waiting, match)
	for _, t := range tasks {
		t.sequence = nil // it was not active, so its decision must not advance the sequence
	}
	return tasks
}

// follow reports whether t may go on to the batch of its predecessor, and counts it as active if so.
func (q *sequence) follow(t *task) bool {
	if t.bulk == nil || t.bulk != q.joinable {
		return false
	}
	q.joinable = nil
	q.active++
	return true
}

// mayJoin reports whether the predecessors of t have ended or are in b, which may be nil.
func (s *sequencer) mayJoin(t *task, b *batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := t.sequence
	return !q.requeued && (q.active == 1 || q.batch == b)
}

// joined records that t is in its batch. If the batch has room, it returns the job that may follow
// t there, or nil.
func (s *sequencer) joined(t *task, hasRoom bool) (next *task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := t.sequence
	q.batch = t.batch
	if !hasRoom {
		return nil
	}
	q.joinable = t.bulk
	if len(q.waiting) == 0 || !q.follow(q.waiting[0]) {
		return nil
	}
	return q.takeFirst()
}

// takeBack deals with an active job that has missed the batch of its predecessors. If they are still
// active, the job waits for them again and kept is true. If one of them was requeued, the job must
// follow it to the broker. Otherwise it may go on.
func (s *sequencer) takeBack(t *task) (kept, requeue bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := t.sequence
	if q.requeued || q.active == 1 {
		return false, q.requeued
	}
	q.active--
	t.moveTo(phaseSequenced)
	q.waiting = slices.Insert(q.waiting, 0, t)
	return true, false
}
