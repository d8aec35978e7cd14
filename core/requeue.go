package core

// releaseQueued requeues all unstarted tasks.
func (e *Engine) releaseQueued() { e.releaseUnstarted(nil) }

// releaseUnstarted requeues unstarted tasks, except those that match keep, which may be nil.
func (e *Engine) releaseUnstarted(keep func(*task) bool) {
	waiting := e.sequencer.drain(keep)
	queued := e.drainQueue(keep)
	if e.admitter != nil {
		queued = append(queued, e.admitter.drain(keep)...)
	}
	e.releaseAll(append(queued, waiting...))
}

// drainQueue removes the tasks that wait for a slot or for their batch to fill, except those
// that match keep, which may be nil.
func (e *Engine) drainQueue(keep func(*task) bool) []*task {
	if e.batcher != nil {
		return e.batcher.drain(keep)
	}
	return e.queue.drain(keep)
}

// releaseAll requeues tasks that have not started.
func (e *Engine) releaseAll(tasks []*task) {
	for _, t := range tasks {
		t.state.Store(taskReturned)
		e.decide(t, released())
	}
}

// requeue returns unordered tasks to the broker in one batch, so that the driver can keep their order.
func (e *Engine) requeue(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	e.emit(&Event{Kind: EventPrefetchRequeued, N: len(tasks)})
	for _, t := range tasks {
		t.state.Store(taskRequeued)
		if t.decision = released(); t.admissionState != nil {
			e.admitter.vacate(t)
		}
	}
	e.complete(tasks...)
}
