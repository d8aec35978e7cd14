package core

import (
	"slices"
	"sync"
)

// sequencer runs jobs with the same ordering key one at a time, in delivery order. It has its own
// lock because workers acquire it after every job.
type sequencer struct {
	mu   sync.Mutex
	open map[orderingKey]*sequence
}

// sequence holds the jobs of one ordering key that wait for an earlier job.
type sequence struct {
	key     orderingKey
	waiting []*task

	// Consecutive jobs can share a bulk call. Each is offered when the previous one has joined.
	active   int       // jobs that were offered and have not ended
	batch    *batch    // that they have joined
	joinable *bulkType // set while the last of them has joined and the next may follow
	requeued bool      // one was requeued, so the later ones must be too; blocks fetching
}

// orderingKey identifies a sequence: a key within a lane, a whole lane, or the whole queue if
// zero.
type orderingKey struct {
	lane Lane
	key  string
}

// orderingKeyOf returns the task's ordering key, if it has one.
func (e *Engine) orderingKeyOf(t *task) (key orderingKey, ordered bool) {
	switch e.cfg.Binding.Ordering {
	case OrderingKey:
		key := orderingKey{t.d.Lane, t.d.Key}
		if key.key == "" {
			key.key = t.job.Meta.PartitionKey()
		}
		return key, key.key != ""
	case OrderingPartition:
		return orderingKey{lane: t.d.Lane}, true
	case OrderingQueue:
		return orderingKey{}, true
	}
	return orderingKey{}, false
}

// enterSequences adds tasks to their sequences and returns those that may start now. The result
// reuses the memory of tasks.
func (e *Engine) enterSequences(tasks []*task) (first []*task) {
	first = tasks[:0]
	for _, t := range tasks {
		if key, ordered := e.orderingKeyOf(t); !ordered || e.sequencer.enter(t, key) {
			first = append(first, t)
		} else {
			e.decRunnable(t.flow)
		}
	}
	return first
}

func (s *sequencer) enter(t *task, key orderingKey) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.ordered = true
	l := s.open[key]
	if l == nil {
		l = &sequence{key: key, active: 1}
		s.open[key] = l
		t.sequence = l
		return true
	}
	t.sequence = l
	if len(l.waiting) == 0 && l.follow(t) {
		return true
	}
	l.waiting = append(l.waiting, t)
	return false
}

// advanceSequence offers the next job of a sequence, or deletes the sequence if it is empty.
// requeued is set if the job that ended was part of a batch and returns to the broker.
func (e *Engine) advanceSequence(l *sequence, requeued bool) {
	if next := e.leaveSequence(l, requeued); next != nil {
		next.flow.incRunnable()
		e.offer(next)
	}
}

func (e *Engine) leaveSequence(l *sequence, requeued bool) (next *task) {
	s := &e.sequencer
	s.mu.Lock()
	defer s.mu.Unlock()
	l.joinable = nil
	if l.active--; l.active > 0 {
		if requeued && !l.requeued {
			l.requeued = true
			e.completer.requeuing.Add(1)
		}
		return nil
	}
	if l.requeued {
		e.completer.requeuing.Add(-1)
		e.wakeFetcher()
	}
	l.active, l.batch, l.requeued = 1, nil, false
	if len(l.waiting) == 0 {
		delete(s.open, l.key)
		return nil
	}
	next = l.waiting[0] // before Delete moves the others down
	l.waiting = slices.Delete(l.waiting, 0, 1)
	return next
}

// drain removes and returns the waiting tasks, except those that match keep, which may be nil.
func (s *sequencer) drain(keep func(*task) bool) []*task {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*task
	for _, l := range s.open {
		kept := l.waiting[:0]
		for _, t := range l.waiting {
			if keep != nil && keep(t) {
				kept = append(kept, t)
			} else {
				t.sequence = nil // it was not the head, so its decision must not advance the sequence
				t.flow.incRunnable()
				out = append(out, t)
			}
		}
		clear(l.waiting[len(kept):])
		l.waiting = kept
	}
	return out
}
