package core

import "slices"

// follow reports whether t may be offered to the batch of its predecessor, and counts it if so.
func (l *sequence) follow(t *task) bool {
	if t.bulk == nil || t.bulk != l.joinable {
		return false
	}
	l.joinable = nil
	l.active++
	return true
}

// mayJoin reports whether the predecessors of t have ended or are in b, which may be nil.
func (s *sequencer) mayJoin(t *task, b *batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := t.sequence
	return !l.requeued && (l.active == 1 || l.batch == b)
}

// joined records that t is in b, and returns the job that may follow it there, or nil.
func (s *sequencer) joined(t *task, b *batch) (next *task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := t.sequence
	if l.batch = b; t.bulk.open != b {
		return nil
	}
	if l.joinable = t.bulk; len(l.waiting) == 0 || !l.follow(l.waiting[0]) {
		return nil
	}
	next, l.waiting[0], l.waiting = l.waiting[0], nil, l.waiting[1:]
	next.flow.incRunnable()
	return next
}

// holdBack makes a task that missed the batch of its predecessors wait for them, or follow them
// back to the broker. It reports false if they have ended.
func (e *Engine) holdBack(t *task) bool {
	l := t.sequence
	if l == nil || t.bulk == nil {
		return false
	}
	e.sequencer.mu.Lock()
	requeued, behind := l.requeued, l.active > 1 && !l.requeued
	if behind {
		l.active--
		l.waiting = slices.Insert(l.waiting, 0, t)
	}
	e.sequencer.mu.Unlock()
	if requeued {
		e.releaseAll([]*task{t})
	} else if behind {
		e.decRunnable(t.flow)
	}
	return requeued || behind
}
