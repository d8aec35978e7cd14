package publish

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// These statements follow the rules of those in transaction.go.
const (
	insertValues = `INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
		SELECT convert_from($1::bytea, 'UTF8'), job.*, false, tracked.recorded FROM (VALUES %s) job, (SELECT %s AS recorded OFFSET 0) tracked`
	insertedRow = `($%d::bytea, $%d::smallint, clock_timestamp() + $%d::bigint * interval '1 microsecond')`

	// addRecords is true if each job has got a record. The others get theirs from a review.
	addRecords = `{schema}.consumer_add_records(convert_from($%d::bytea, 'UTF8')::regclass, convert_from($%d::bytea, 'UTF8')::json) = $%d::bigint`

	// insertUnique returns the ids of the first jobs, with commas between them.
	insertUnique = `SELECT string_agg({schema}.consumer_insert_job(convert_from($1::bytea, 'UTF8')::regclass, convert_from($2::bytea, 'UTF8'),
		convert_from($3::bytea, 'UTF8'), body, priority, due_at, false), ',') FROM (VALUES %s) job (body, priority, due_at)`
)

type insertPort struct {
	Transaction
	queue, process string
	duplicate      func(position int, firstID string) // nil if the review is to find all
}

// Publish gives an error to all messages, because the transaction must then be rolled back.
func (p insertPort) Publish(ctx context.Context, msgs []core.Message) []error {
	for done := 0; done < len(msgs); {
		n, err := p.insertSome(ctx, msgs[done:], done)
		if err != nil {
			return slices.Repeat([]error{core.NotStored(fmt.Errorf("insert into queue %s: %w", p.queue, err))}, len(msgs))
		}
		done += n
	}
	return nil
}

// insertSome inserts the first messages with one statement, and returns their number. The first has the given position.
func (p insertPort) insertSome(ctx context.Context, msgs []core.Message, position int) (n int, err error) {
	err = jobtable.CheckSize(msgs[0].Body)
	if err != nil {
		return 0, err
	}
	msgs = msgs[:jobtable.BatchLen(msgs)]
	if p.duplicate == nil || !slices.ContainsFunc(msgs, mayBeUnique) {
		return len(msgs), p.insert(ctx, msgs)
	}
	rows, args := valuesOf(msgs, []byte(pgsql.Qualify(p.DB.Schema, "consumer_jobs")), []byte(p.queue), []byte(p.process))
	answer, err := p.query(ctx, fmt.Sprintf(insertUnique, rows), args...)
	for i, encoded := range strings.Split(answer, ",") {
		firstID, _ := hex.DecodeString(encoded)
		if len(firstID) > 0 {
			p.duplicate(position+i, string(firstID))
		}
	}
	return len(msgs), err
}

// valuesOf returns a list for VALUES, and its arguments after the given ones.
func valuesOf(msgs []core.Message, args ...any) (string, []any) {
	rows := make([]string, len(msgs))
	for i, m := range msgs {
		rows[i] = fmt.Sprintf(insertedRow, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, m.Body, int64(jobtable.LevelOf(m.Priority)), broker.Microseconds(m.Delay))
	}
	return strings.Join(rows, ", "), args
}

func (p insertPort) insert(ctx context.Context, msgs []core.Message) error {
	rows, args := valuesOf(msgs, []byte(p.queue))
	recorded := "false"
	records := p.recordsOf(msgs)
	if records != nil {
		recorded = fmt.Sprintf(addRecords, len(args)+1, len(args)+2, len(args)+3)
		args = append(args, []byte(pgsql.Qualify(p.DB.Schema, "consumer_tracking_records")), records, int64(len(msgs)))
	}
	return p.exec(ctx, fmt.Sprintf(insertValues, rows, recorded), args...)
}

// recordsOf returns nil if no record travels with the jobs.
func (p insertPort) recordsOf(msgs []core.Message) []byte {
	records := pgstore.CarriedTo(p.DB.Stores, msgs)
	if records == nil {
		return nil
	}
	return pgstore.InsertJSON(records.Changes(slices.DeleteFunc(slices.Clone(msgs), mayBeHeld)))
}

// mayBeHeld follows the trigger consumer_jobs_hold. The review of such a job may drop it as a duplicate.
func mayBeHeld(m core.Message) bool {
	return mayBeUnique(m) || bytes.Contains(m.Body, []byte(`"debounceKey"`))
}

func mayBeUnique(m core.Message) bool { return bytes.Contains(m.Body, []byte(`"uniqueKey"`)) }

// Close does nothing: the application ends the transaction.
func (insertPort) Close(context.Context) error { return nil }
