package pgmigrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const progressInterval = 2 * time.Second

// conversion rewrites stored data, in the transaction of the migration that drops its old form.
type conversion struct {
	before string
	// oldTable exists until that migration.
	oldTable string
	// source is the table that is read, and rows says what it holds.
	source, rows string
	// changedLater lists the tables that later migrations change. They are locked first, so that no
	// finished conversion is rolled back for want of a lock.
	changedLater string
	// convert works in batches, which bound its memory, and calls advance with the size of each.
	convert func(ctx context.Context, tx *pgsql.Tx, advance func(rows int64)) error
}

var conversions = []conversion{
	{
		before: stepsConverted, oldTable: oldLists, source: "consumer_workflow_steps", rows: "workflow steps", convert: convertSteps,
		changedLater: "consumer_workflow_totals",
	},
	{
		before: recordsConverted, oldTable: oldRecords, source: oldRecords, rows: "tracking records", convert: convertRecords,
		changedLater: "consumer_tracking_writes, consumer_tracking_compaction, consumer_tracking_fields, consumer_tracking_terms",
	},
}

// convertBefore runs the conversion that a migration needs, if there is one.
func (m *migrator) convertBefore(ctx context.Context, tx *pgsql.Tx, migration string) error {
	i := slices.IndexFunc(conversions, func(c conversion) bool { return c.before == migration })
	if i < 0 {
		return nil
	}
	err := m.convert(ctx, tx, conversions[i])
	if err != nil {
		return fmt.Errorf("convert the %s: %w", conversions[i].rows, err)
	}
	return nil
}

func (m *migrator) convert(ctx context.Context, tx *pgsql.Tx, c conversion) error {
	var exists bool
	err := tx.Send(ctx, pgsql.TableExists(&exists, m.db.Schema(), c.oldTable))
	if err != nil || !exists {
		return err
	}
	var done, total int64
	err = tx.Send(ctx, once("LOCK "+c.oldTable+", "+c.changedLater))
	if err == nil {
		err = tx.Send(ctx, once("SELECT count(*) FROM "+c.source).Into(&total))
	}
	if err != nil {
		return err
	}
	var reportedAt time.Time
	return c.convert(ctx, tx, func(rows int64) {
		done = min(done+rows, total)
		if done == total || time.Since(reportedAt) >= progressInterval {
			m.report(fmt.Sprintf("converting %s: %d of %d", c.rows, done, total))
			reportedAt = time.Now()
		}
	})
}
