package core

import (
	"context"
	"time"
)

// SuspendTimeout stops the time limit of the running job, for middleware that waits before
// it calls the handler. resume starts the whole limit again.
func SuspendTimeout(ctx context.Context) (resume func()) {
	t, ok := ctx.Value(runKey{}).(*task)
	if !ok {
		return func() {}
	}
	t.worker.timing.Lock()
	limit := t.limit
	t.worker.timing.Unlock()
	t.extend(365 * 24 * time.Hour)
	return func() { t.extend(limit) }
}
