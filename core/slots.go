package core

// SlotLimiter is implemented by sources that may deliver fewer jobs at once than there are slots.
type SlotLimiter interface {
	// MaxSlots returns the limit on unsettled deliveries if it does not follow the concurrency,
	// and otherwise 0. It must not block, and may be called at any time.
	MaxSlots() int
}

// Slots returns the number of jobs that can run at once: Concurrency, unless the ordering or the
// source allows fewer.
func (e *Engine) Slots() int {
	if e.cfg.Binding.Ordering == OrderingQueue {
		return 1
	}
	e.mu.Lock()
	source := e.source
	e.mu.Unlock()
	if limiter, ok := source.(SlotLimiter); ok && limiter.MaxSlots() > 0 {
		return min(e.Concurrency(), limiter.MaxSlots())
	}
	return e.Concurrency()
}
