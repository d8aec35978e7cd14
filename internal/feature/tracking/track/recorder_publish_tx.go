package track

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// TxExtension is Extension for a publisher in an application's transaction. Its jobs may be rolled back, so they get
// only the records that the driver writes in that transaction.
func (rec *Recorder) TxExtension(process string) core.Extension {
	h := &hooks{recorder: rec, site: rec.siteOf(process)}
	return core.Extension{Publish: h.publishInTransaction}
}

func (h *hooks) publishInTransaction(next core.PublishFunc) core.PublishFunc {
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		if h.recorder.store.Database() == nil || !h.recorder.tables.pass(ctx, h.recorder.store.Check) {
			return next(ctx, jobs)
		}
		return newPublishRecords(h, jobs).sendWith(ctx, next)
	}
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
