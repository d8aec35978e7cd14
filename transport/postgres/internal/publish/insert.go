package publish

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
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

type insertPort struct {
	db    *broker.Database
	queue string
	exec  core.ExecFunc
}

// NewInsertPort returns a port that inserts jobs through exec.
func NewInsertPort(db *broker.Database, queue string, exec core.ExecFunc) core.PublishPort {
	return insertPort{db: db, queue: queue, exec: exec}
}

// Publish gives an error to all messages, because the transaction must then be rolled back.
func (p insertPort) Publish(ctx context.Context, msgs []core.Message) []error {
	for rest := msgs; len(rest) > 0; {
		n := jobtable.BatchLen(rest)
		err := p.insert(ctx, rest[:n])
		if err != nil {
			return slices.Repeat([]error{core.NotStored(fmt.Errorf("insert into queue %s: %w", p.queue, err))}, len(msgs))
		}
		rest = rest[n:]
	}
	return nil
}

func (p insertPort) insert(ctx context.Context, msgs []core.Message) error {
	err := jobtable.CheckSize(msgs[0].Body)
	if err != nil {
		return err
	}
	rows, args := make([]string, len(msgs)), []any{[]byte(p.queue)}
	for i, m := range msgs {
		rows[i] = fmt.Sprintf(insertedRow, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, m.Body, int64(jobtable.LevelOf(m.Priority)), broker.Microseconds(m.Delay))
	}
	recorded := "false"
	records := p.recordsOf(msgs)
	if records != nil {
		recorded = fmt.Sprintf(addRecords, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, []byte(pgsql.Qualify(p.db.Schema, "consumer_tracking_records")), records, int64(len(msgs)))
	}
	sql := fmt.Sprintf(insertValues, strings.Join(rows, ", "), recorded)
	return broker.ExplainInTx(p.exec(ctx, p.db.Work.Qualify(sql), args...))
}

// recordsOf returns nil if no record travels with the jobs.
func (p insertPort) recordsOf(msgs []core.Message) []byte {
	records := pgstore.CarriedTo(p.db.Stores, msgs)
	if records == nil {
		return nil
	}
	return pgstore.InsertJSON(records.Changes(slices.DeleteFunc(slices.Clone(msgs), mayBeHeld)))
}

// mayBeHeld follows the trigger consumer_jobs_hold. The review of such a job may drop it as a duplicate.
func mayBeHeld(m core.Message) bool {
	return bytes.Contains(m.Body, []byte(`"uniqueKey"`)) || bytes.Contains(m.Body, []byte(`"debounceKey"`))
}

// Close does nothing: the application ends the transaction.
func (insertPort) Close(context.Context) error { return nil }
