package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// maxHeldPoll replaces a longer poll interval while rows are held, because notifications do
// not reach a running drain.
const maxHeldPoll = 100 * time.Millisecond

// drain relays the rows of one process. One goroutine owns it.
type drain struct {
	*Relay
	process  string
	limit    int // the most rows in the next batch
	held     heldRows
	listTime time.Duration // how long the last listing of ids took
	outage   warn.Outage
	sawRows  bool
}

// run relays until no row is left or another relay takes over.
func (d *drain) run(ctx context.Context) {
	slots, failures := d.healthy, 0
	for ctx.Err() == nil {
		start := time.Now()
		more, err := d.relayInSlot(ctx, slots)
		if err != nil && !errors.Is(err, sqldb.ErrLocked) {
			if time.Since(start) > maxBatchTime { // a smaller batch may not time out
				d.limit = max(d.limit/2, 1)
			}
			slots = d.failing
			d.held.queue = nil
			failures++
			d.backOff(ctx, &d.outage, failures, err, "process", d.process)
			continue
		}
		slots, failures = d.healthy, 0
		if d.held.isEmpty() {
			d.outage.Ended(d.log).Info("outbox.recovered", "process", d.process)
		}
		if more {
			continue
		}
		if d.held.isEmpty() {
			return
		}
		wait.Sleep(ctx, max(min(d.opts.PollInterval, maxHeldPoll), 2*d.listTime))
	}
}

func (d *drain) relayInSlot(ctx context.Context, slots chan struct{}) (more bool, err error) {
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	defer func() {
		<-slots
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return d.relayBatch(ctx)
}

// nextBatch reads the oldest rows that are not held. more reports that others may follow.
func (d *drain) nextBatch(ctx context.Context, tx *sqldb.Tx) (batch []*row, more bool, err error) {
	if d.queries.prepare != "" {
		if err := tx.Exec(ctx, d.queries.prepare); err != nil {
			return nil, false, err
		}
	}
	if d.held.isEmpty() {
		d.held = heldRows{}
		return d.read(ctx, tx, "")
	}
	if len(d.held.queue) == 0 {
		start := time.Now()
		ids, err := sqldb.Column[int64](ctx, tx, d.queries.ids, d.process, d.held.listSize())
		if err != nil {
			return nil, false, err
		}
		d.held.plan(ids, start)
		d.listTime = time.Since(start)
		if len(d.held.queue) == 0 {
			return nil, false, nil
		}
	}
	ids := d.held.queue[:min(d.limit, len(d.held.queue))]
	batch, full, err := d.read(ctx, tx, "AND "+d.db.Dialect.HasID(ids))
	if full {
		ids = ids[:slices.Index(ids, batch[len(batch)-1].id)+1]
	}
	d.held.queue = d.held.queue[len(ids):]
	return d.held.withoutBlocked(batch), true, err
}

// reportFailed counts a batch with failed rows as one error.
func (d *drain) reportFailed(ctx context.Context, batch []*row) {
	i := slices.IndexFunc(batch, func(r *row) bool { return r.failed != nil })
	if i < 0 {
		return
	}
	d.report(ctx, &d.outage, batch[i].failed, "process", d.process, "heldRows", len(d.held.rows))
}
