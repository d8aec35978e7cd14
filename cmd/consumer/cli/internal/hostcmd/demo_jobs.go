package hostcmd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// demoKind describes one type of sample job.
type demoKind struct {
	jobType     string
	count       int
	delay       time.Duration
	handler     core.Handler // nil = unregistered
	description string
}

// demoKinds returns sample jobs that cover every outcome.
func demoKinds() []demoKind {
	var deferredIDs sync.Map
	return []demoKind{
		{"demo.success", 20, 0, succeed, "succeeds at once"},
		{"demo.delayed", 5, 400 * time.Millisecond, succeed, "published with a delay"},
		{"demo.retry", 6, 0, func(_ context.Context, job *core.Job) error {
			if job.Attempt < 3 {
				return jobresult.Retry(errors.New("the shop is closed"))
			}
			return nil
		}, "fails twice, then succeeds"},
		{"demo.panic", 2, 0, func(_ context.Context, job *core.Job) error {
			if job.Attempt == 1 {
				panic("a bug in the handler")
			}
			return nil
		}, "panics once, then succeeds"},
		{"demo.timeout", 2, 0, func(ctx context.Context, job *core.Job) error {
			if job.Attempt == 1 {
				<-ctx.Done()
				return ctx.Err()
			}
			return nil
		}, "times out once, then succeeds"},
		{"demo.defer", 3, 0, func(_ context.Context, job *core.Job) error {
			if _, seen := deferredIDs.LoadOrStore(job.ID, true); !seen {
				return core.DeferAfter(200*time.Millisecond, errors.New("not yet"))
			}
			return nil
		}, "is deferred once, then succeeds"},
		{"demo.discard", 4, 0, func(context.Context, *core.Job) error {
			return core.Discard(errors.New("nobody needs this any more"))
		}, "is discarded"},
		{"demo.fail", 3, 0, func(context.Context, *core.Job) error {
			return core.Fail(errors.New("the order does not exist"))
		}, "fails permanently: dead letter"},
		{"demo.exhaust", 2, 0, func(_ context.Context, job *core.Job) error {
			return jobresult.Retry(fmt.Errorf("attempt %d failed", job.Attempt))
		}, "uses up its attempts: dead letter"},
		{"demo.unknown", 2, 0, nil, "has no handler: dead letter"},
	}
}

func succeed(context.Context, *core.Job) error { return nil }

// demoMessages encodes the sample jobs, plus two expired jobs and one malformed message.
func demoMessages(kinds []demoKind) ([]core.Message, error) {
	var messages []core.Message
	add := func(job *core.Job, delay time.Duration) {
		messages = append(messages, core.Message{Body: job.Append(nil), ID: job.ID, Type: job.Type, Delay: delay})
	}
	for _, kind := range kinds {
		for n := range kind.count {
			job, err := core.NewJob(kind.jobType, map[string]int{"number": n + 1})
			if err != nil {
				return nil, err
			}
			add(job, kind.delay)
		}
	}
	for range 2 {
		job, err := core.NewJob("demo.success", nil)
		if err != nil {
			return nil, err
		}
		if err := job.Meta.Set("deadline", time.Now().Add(-time.Minute).UnixMilli()); err != nil {
			return nil, err
		}
		add(job, 0)
	}
	return append(messages, core.Message{Body: []byte("this is not an envelope")}), nil
}
