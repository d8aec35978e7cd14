package core

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// ErrYield is returned by a save if the job should continue in another run. The checkpoint is saved. A
// handler that returns the error has its job requeued at once, which uses no attempt and no deferral.
//
// The job yields whatever the handler returns, and the run's later saves keep nothing. A handler that takes the
// error for the failure of an item would otherwise skip work.
//
// A handler may also return it unasked. Without a new checkpoint, that is a deferral.
var ErrYield error = &Result{Status: StatusDefer, Err: errors.New("the job yields at its checkpoint")}

// WithCurrentCheckpoint returns job with the latest checkpoint of ctx's run, for a handler that passes
// the envelope to another program. It does no I/O.
func WithCurrentCheckpoint(ctx context.Context, job *Job) *Job {
	t := taskFrom(ctx)
	if t != nil && t.checkpointer.Load() == nil && !t.job.mayHaveCheckpoint() {
		return job
	}
	found, _ := jobrun.CheckpointsFrom(ctx)
	c, ok := found.(*checkpointer)
	if !ok {
		return job
	}
	return job.WithCheckpoint(c.latest())
}

// WithForegroundCheckpoint returns a context for a call of a handler outside an engine. The handler
// loads start, and what it saves stays in memory.
func WithForegroundCheckpoint(ctx context.Context, start Checkpoint) context.Context {
	return jobrun.WithCheckpoints(ctx, &checkpointer{current: start, saves: start.Saves})
}
