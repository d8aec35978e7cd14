package core

import "cmp"

// attemptCounter is a Pool whose workers end the attempts of their jobs themselves.
type attemptCounter interface {
	// DefaultAttempts returns the attempts of a job that names no number, or 0 if they are unknown or unlimited.
	DefaultAttempts() int
}

// expectedAttempts is attemptLimit, unless meta.handlerAttempts says that the handler gives up sooner. The engine
// does not enforce that number, because such a handler needs a further run to fail a job whose last attempt crashed.
func (t *task) expectedAttempts() int {
	limit := t.settings.attemptLimit(t.job)
	member := t.job.Meta.Get("handlerAttempts")
	if member == nil {
		return limit
	}
	own := readCounter(member)
	counter, counts := t.settings.Handlers.pools[t.pattern].(attemptCounter)
	if own == 0 && counts {
		own = counter.DefaultAttempts()
	}
	return min(max(cmp.Or(own, limit), t.job.Attempt), limit)
}
