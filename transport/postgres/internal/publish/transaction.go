package publish

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// An application's SQL driver may know no arrays, and its session may have any client_encoding. So each
// value is a parameter, text travels as bytes, and an answer is hexadecimal.
const (
	insertRequest = `INSERT INTO {schema}.consumer_job_requests (queue, kind, subject, body)
		VALUES (convert_from($1::bytea, 'UTF8'), $2::text, convert_from($3::bytea, 'UTF8'), $4::bytea)`

	// findJob returns a brokerops.Found. $2 is a text that the body of the job has.
	findJob = `SELECT encode(convert_to(json_build_object(
		'records', (SELECT json_agg(record) FROM (` + pgstore.SelectSummaries + `) record),
		'rows', (SELECT json_agg(job) FROM (
			SELECT queue, encode(body, 'base64') AS body, greatest(least(due_at, now() + interval '100 years'), now()) AS due
			FROM {schema}.consumer_jobs WHERE NOT reviewed AND position($2::bytea IN body) > 0 ORDER BY queue, held, id LIMIT 100) job)
		)::text, 'UTF8'), 'hex')`
)

// Transaction implements brokerops.Transaction.
type Transaction struct {
	DB *broker.Database
	Tx brokerops.Tx
	// Check refuses a binding that the driver cannot serve.
	Check func(core.Binding) error
}

// Port implements brokerops.Transaction.
func (t Transaction) Port(b core.Binding, duplicate func(position int, firstID string)) (core.PublishPort, error) {
	return insertPort{Transaction: t, queue: b.Queue, process: b.Process, duplicate: duplicate}, t.Check(b)
}

// Find implements brokerops.Transaction.
func (t Transaction) Find(ctx context.Context, jobID string) (found brokerops.Found, err error) {
	text := rawjson.LongestWord(jobID)
	if text == jobID {
		text = `"` + text + `"`
	}
	answer, err := t.query(ctx, findJob, []byte(pgrecord.Name(jobID)), []byte(text))
	if err != nil {
		return found, fmt.Errorf("read job %q: %w", jobID, err)
	}
	decoded, _ := hex.DecodeString(answer) // The next call refuses what is left of any other answer.
	return found, json.Unmarshal(decoded, &found)
}

// Request implements brokerops.Transaction.
func (t Transaction) Request(ctx context.Context, b core.Binding, r brokerops.Request) error {
	if err := jobtable.CheckSize(r.Body); err != nil {
		return err
	}
	return t.exec(ctx, insertRequest, []byte(b.Queue), string(r.Kind), []byte(pgrecord.Name(r.Subject)), r.Body)
}

func (t Transaction) exec(ctx context.Context, sql string, args ...any) error {
	return broker.ExplainInTx(t.Tx.Exec(ctx, t.DB.Work.Qualify(sql), args...))
}

func (t Transaction) query(ctx context.Context, sql string, args ...any) (string, error) {
	answer, err := t.Tx.Query(ctx, t.DB.Work.Qualify(sql), args...)
	return answer, broker.ExplainInTx(err)
}
