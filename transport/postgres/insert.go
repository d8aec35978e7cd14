package postgres

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/transport"
)

// An application's SQL driver may know no arrays, and its session may have any client_encoding. So each
// value is a parameter, and text travels as bytes.
const (
	insertValues = `INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
		SELECT convert_from($1::bytea, 'UTF8'), job.*, false, tracked.recorded FROM (VALUES %s) job, (SELECT %s AS recorded OFFSET 0) tracked`
	insertedRow = `($%d::bytea, $%d::smallint, clock_timestamp() + $%d::bigint * interval '1 microsecond')`

	// addRecords is true if each job has got a record. The others get theirs from a review.
	addRecords = `{schema}.consumer_add_records(convert_from($%d::bytea, 'UTF8')::regclass, convert_from($%d::bytea, 'UTF8')::json) = $%d::bigint`
)

var _ transport.Inserter = (*Driver)(nil)

// InsertPort implements transport.Inserter.
func (d *Driver) InsertPort(b core.Binding, exec core.ExecFunc) (core.PublishPort, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return insertPort{driver: d, queue: b.Queue, exec: exec}, nil
}

type insertPort struct {
	driver *Driver
	queue  string
	exec   core.ExecFunc
}

// Publish gives an error to all messages, because the transaction must then be rolled back.
func (p insertPort) Publish(ctx context.Context, msgs []core.Message) []error {
	for rest := msgs; len(rest) > 0; {
		n := batchLen(rest)
		err := p.insert(ctx, rest[:n])
		if err != nil {
			return slices.Repeat([]error{fmt.Errorf("insert into queue %s: %w", p.queue, err)}, len(msgs))
		}
		rest = rest[n:]
	}
	return nil
}

func (p insertPort) insert(ctx context.Context, msgs []core.Message) error {
	err := checkSize(msgs[0].Body)
	if err != nil {
		return err
	}
	rows, args := make([]string, len(msgs)), []any{[]byte(p.queue)}
	for i, m := range msgs {
		rows[i] = fmt.Sprintf(insertedRow, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, m.Body, int64(levelOf(m.Priority)), microseconds(m.Delay))
	}
	recorded := "false"
	records := p.recordsOf(ctx, msgs)
	if records != nil {
		recorded = fmt.Sprintf(addRecords, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, []byte(pgsql.Qualify(p.driver.options.Schema, "consumer_tracking_records")), records, int64(len(msgs)))
	}
	sql := fmt.Sprintf(insertValues, strings.Join(rows, ", "), recorded)
	return explainInTx(p.exec(ctx, p.driver.work.Qualify(sql), args...))
}

// recordsOf returns nil if no record travels with the jobs.
func (p insertPort) recordsOf(ctx context.Context, msgs []core.Message) []byte {
	records, tracked := copublish.From[pgsql.JobRecords](ctx)
	if !tracked || !records.AreIn(p.driver.stores) {
		return nil
	}
	return records.JSON(slices.DeleteFunc(slices.Clone(msgs), mayBeHeld))
}

// mayBeHeld follows the trigger consumer_jobs_hold. The review of such a job may drop it as a duplicate.
func mayBeHeld(m core.Message) bool {
	return bytes.Contains(m.Body, []byte(`"uniqueKey"`)) || bytes.Contains(m.Body, []byte(`"debounceKey"`))
}

// Close does nothing: the application ends the transaction.
func (insertPort) Close(context.Context) error { return nil }

// explainInTx adds the likely cause to an error in an application's transaction.
func explainInTx(err error) error {
	const codeNoFunction = "42883"
	switch {
	case err == nil:
		return nil
	case slices.Contains([]string{pgsql.CodeNoTable, pgsql.CodeNoSchema, codeNoFunction}, pgsql.Code(err)):
		return fmt.Errorf("%w: begin the transaction in the database of the transport, and create its tables with `consumer db migrate`", err)
	case strings.Contains(err.Error(), "no parameter $1"):
		return fmt.Errorf("%w: Exec dropped the arguments: pass the ORM's underlying *sql.Tx to postgres.Tx (in Bun, tx.Tx)", err)
	}
	return err
}
