package consumertest

import (
	"context"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Resume is [Run] for a job that has saved checkpoint in an earlier run.
func Resume[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payload P, checkpoint any, options ...consumer.Option) *Result {
	t.Helper()
	// A save encodes and checks the value as a handler's would.
	ctx := core.WithForegroundCheckpoint(t.Context(), core.Checkpoint{})
	err := consumer.SaveCheckpoint(ctx, checkpoint)
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	start := core.WithCurrentCheckpoint(ctx, &core.Job{}).Checkpoint()
	return runJobs(t, register, job, []P{payload}, start, options)[0]
}

// RunInterrupted is [Run] with a deploy at every checkpoint: each save returns consumer.ErrYield. It shows
// whether the handler can continue from all of them.
//
// consumer.SaveCheckpointInTx is the exception. In any test it counts as committed, and never yields.
func RunInterrupted[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payload P, options ...consumer.Option) *Result {
	t.Helper()
	interrupted := func(worker *consumer.Worker) {
		worker.Use(requestYield)
		register(worker)
	}
	return Run(t, interrupted, job, payload, options...)
}

func requestYield(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		jobrun.RequestYield(ctx)
		return next(ctx, job)
	}
}
