package track

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/internal/shared/copublish"
)

// publishInTransaction writes no record by itself, because the application may roll the jobs back.
func (h *hooks) publishInTransaction(ctx context.Context, jobs []core.Outgoing, next core.PublishFunc) []error {
	_, isPostgres := h.backend.(*pgstore.Store)
	if !isPostgres || !h.tables.pass(ctx, h.store.Check) {
		return next(ctx, jobs)
	}
	return next(copublish.With(ctx, newPublishRecords(h, jobs)), jobs)
}

const (
	// tableCheckTimeout is short, because the application's transaction may hold a pooler's last connection.
	tableCheckTimeout = 500 * time.Millisecond
	tableCheckPause   = 30 * time.Second
)

// tableCheck keeps a schema that is not migrated yet from failing an application's transaction.
type tableCheck struct {
	mu       sync.Mutex
	passed   bool
	failedAt time.Time
}

func (c *tableCheck) pass(ctx context.Context, check func(context.Context) error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.passed || time.Since(c.failedAt) < tableCheckPause {
		return c.passed
	}
	ctx, cancel := context.WithTimeout(ctx, tableCheckTimeout)
	defer cancel()
	c.passed = check(ctx) == nil
	c.failedAt = time.Now()
	return c.passed
}
