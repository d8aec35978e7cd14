package outbox

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	maxBatchRows  = 1000
	maxBatchBytes = 8 << 20
	// A batch is published in rounds. No round starts after maxBatchTime, which keeps the transaction short.
	maxBatchTime = time.Second

	queryTimeout   = 20 * time.Second
	publishTimeout = 30 * time.Second // below the minute after which the server frees a lock
	shutdownGrace  = 3 * time.Second  // lets a batch finish, so that a deploy repeats no job
)

// relayBatch relays one batch in one transaction. more reports that rows may be left.
func (d *drain) relayBatch(ctx context.Context) (more bool, err error) {
	ctx, cancel := wait.WithGrace(ctx, shutdownGrace, publishTimeout+queryTimeout)
	defer cancel()
	tx, err := d.db.TryLock(ctx, "outbox:"+d.process)
	if err != nil {
		return false, sqldb.Wrap("lock the outbox", err)
	}
	defer tx.Close()
	batch, more, err := d.nextBatch(ctx, tx)
	if err != nil || len(batch) == 0 {
		return more, sqldb.Wrap("read the outbox", err)
	}
	d.sawRows = true
	route, routeErr := d.target.Route(d.process)
	if routeErr != nil {
		// This host does not know the process, but another may. Leave the young rows for that host, and reject the old ones.
		batch = filter(batch, func(r *row) bool { return r.age >= d.opts.UnknownGrace })
		if len(batch) == 0 {
			return false, nil
		}
	}
	for _, r := range batch {
		r.invalid = cmp.Or(routeErr, r.invalid)
		if r.invalid == nil && route.PublishID {
			r.invalid = r.setPublishID(d.process)
		}
	}
	if err := d.claim(ctx, tx, batch); err != nil {
		return false, sqldb.Wrap("delete from the outbox", err)
	}
	triedAll, publishErr := d.publish(ctx, route, batch)
	settleErr := sqldb.Wrap("delete from the outbox", d.settle(ctx, tx, batch))
	if err := cmp.Or(settleErr, publishErr); err != nil {
		return false, err
	}
	// Later batches skip the failed rows and the rows behind them with the same key, until a retry.
	d.held.record(batch)
	if !triedAll {
		// Forget the ids that were listed for later batches, so that they do not overtake the rest of this batch.
		d.held.queue = nil
	}
	d.reportFailed(ctx, batch)
	d.limit = min(2*d.limit, maxBatchRows)
	return more || !triedAll, nil
}

// claim deletes the rows before they are published, without committing. A row that cannot be
// deleted would otherwise be published by every batch.
func (d *drain) claim(ctx context.Context, tx *sqldb.Tx, batch []*row) error {
	if err := tx.Exec(ctx, "SAVEPOINT claim"); err != nil {
		return err
	}
	deleted, err := tx.Delete(ctx, table, d.process, idsOf(batch))
	if err == nil && deleted < int64(len(batch)) {
		return fmt.Errorf("DELETE removed %d of %d rows: check the table's row-level security policies and triggers", deleted, len(batch))
	}
	return err
}

// settle restores the rows that were not published, moves the invalid ones aside and commits.
func (d *drain) settle(ctx context.Context, tx *sqldb.Tx, batch []*row) error {
	done := filter(batch, func(r *row) bool { return r.done })
	if len(done) == len(batch) {
		return tx.Commit(ctx)
	}
	if err := tx.Exec(ctx, "ROLLBACK TO SAVEPOINT claim"); err != nil {
		return err
	}
	invalid := filter(batch, func(r *row) bool { return r.invalid != nil })
	if err := d.copyToRejected(ctx, tx, invalid); err != nil {
		// The published rows must still be deleted. An invalid row does not block its key.
		for _, r := range invalid {
			r.failed = sqldb.Wrap("insert into "+rejectedTable, err)
			r.key = noKey
		}
		if err := tx.Exec(ctx, "ROLLBACK TO SAVEPOINT claim"); err != nil {
			return err
		}
		invalid = nil
	}
	if _, err := tx.Delete(ctx, table, d.process, idsOf(append(done, invalid...))); err != nil {
		return err
	}
	for _, r := range invalid {
		d.log.Error("outbox.rejected", "process", d.process, "row", r.id, "error", r.rejection())
	}
	return tx.Commit(ctx)
}

func (d *drain) copyToRejected(ctx context.Context, tx *sqldb.Tx, rows []*row) error {
	const insert = `INSERT INTO consumer_outbox_rejected (process, job, delay_ms, created_at, error)
		SELECT process, job, delay_ms, created_at, ? FROM consumer_outbox WHERE process = ? AND id = ?`
	for _, r := range rows {
		if err := tx.Exec(ctx, insert, r.rejection(), d.process, r.id); err != nil {
			return err
		}
	}
	return nil
}
