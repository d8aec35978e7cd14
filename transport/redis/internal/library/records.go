package library

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

var operatorScript = goredis.NewScript(assemble("records", "records_operator"))

// Publish stores messages together with their records. also adds further commands to the round trip.
func Publish(ctx context.Context, q *broker.Queue, msgs []core.Message, also func(goredis.Pipeliner)) error {
	args := argumentsOf(q, "publish")
	for _, m := range msgs {
		level := core.PriorityNormal
		if q.Binding.Priority == core.PriorityLevels {
			level = m.Priority
		}
		roundedUp := m.Delay + time.Millisecond - 1
		args = append(args, m.Body, level.String(), max(roundedUp.Milliseconds(), 0))
	}
	_, err := q.EvalBefore(ctx, also, operatorScript, []string{q.Keys.Ready}, args...)
	return err
}

// AddFailed records the dead letters that have come from another queue.
func AddFailed(ctx context.Context, q *broker.Queue, letters []*core.DeadRecord) error {
	_, err := run(ctx, q, "add_failed", letters, func(letter *core.DeadRecord) []any {
		if letter.Job == nil {
			return nil
		}
		return []any{letter.Job.Append(nil), letter.Error, letter.At.UnixMilli()}
	})
	return err
}

// Fail marks the records of dead letters as failed. The library does that itself only for a job that it has run.
func Fail(ctx context.Context, q *broker.Queue, letters []*core.DeadRecord) error {
	_, err := run(ctx, q, "fail", letters, func(letter *core.DeadRecord) []any {
		// The payload does not identify a job, and may be very large.
		job := *letter.Job
		job.Payload = []byte("{}")
		return []any{job.Append(nil), letter.Error}
	})
	return err
}

// Jobs returns the publishes that the records of some ids describe.
func Jobs(ctx context.Context, q *broker.Queue, ids []string) (jobs []*core.Job, _ error) {
	bodies, err := run(ctx, q, "envelopes", ids, func(id string) []any { return []any{id} })
	for _, body := range bodies {
		job, unreadable := core.Decode([]byte(body.(string)))
		if unreadable == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs, err
}

// Forget deletes the records of messages that leave the queue. A later publish of an id keeps its record.
func Forget[T any](ctx context.Context, q *broker.Queue, messages []T, bodyOf func(T) []byte) error {
	_, err := run(ctx, q, "forget", messages, func(message T) []any { return []any{bodyOf(message)} })
	return err
}

// Cancel frees the ids of cancelled jobs.
func Cancel(ctx context.Context, q *broker.Queue, jobs []*core.Job) error {
	_, err := run(ctx, q, "cancel", jobs, func(job *core.Job) []any { return []any{job.Append(nil)} })
	return err
}

// run applies an operation to items in batches, and joins the replies that are lists. It does nothing for a queue without records.
func run[T any](ctx context.Context, q *broker.Queue, operation string, items []T, valuesOf func(T) []any) (replies []any, _ error) {
	if !q.HasRecords {
		return nil, nil
	}
	for batch := range slices.Chunk(items, script.MaxBatch) {
		args := argumentsOf(q, operation)
		for _, item := range batch {
			args = append(args, valuesOf(item)...)
		}
		reply, err := q.Eval(ctx, operatorScript, []string{q.Keys.Ready}, args...)
		if err != nil {
			return nil, q.WrapSetup("update the library's records of "+q.Binding.Queue, err)
		}
		list, _ := reply.([]any)
		replies = append(replies, list...)
	}
	return replies, nil
}

func argumentsOf(q *broker.Queue, operation string) []any {
	args, _ := json.Marshal(map[string]string{"queue": q.Binding.Queue}) // Strings always encode.
	return []any{q.Prefix, "{" + q.Binding.Queue + "}", operation, args}
}
