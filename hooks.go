package consumer

import (
	"context"
	"errors"
	"log/slog"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// LoggerFrom returns the worker's logger with the process, id, type and attempt of the calling
// handler's job. In a bulk handler, pass the context of one job. Outside a worker it is slog.Default().
func LoggerFrom(ctx context.Context) *slog.Logger { return host.LoggerFrom(ctx) }

// FinalFailure describes a job that will not run again unless an operator steps in.
type FinalFailure struct {
	// Job is the job as it is stored. For a message that cannot be read, it has only an ID.
	Job *Job
	// Queue is the name of the queue, or with a config file that of the process.
	Queue string
	// Reason is failed, exhausted, unregistered, malformed, crashed, too_large or held.
	Reason string
	// Error is the text that the dead letter gets.
	Error string
}

// OnFinalFailure calls report for each job that this worker makes a dead letter, or holds under
// [RetryHold], also if no handler has run. It panics after Run.
//
// The call precedes the dead letter, so a crash can repeat it but not skip it. It cannot affect the job.
// Calls run concurrently, each for up to 10 s, and Run waits for them. A panic is logged.
// [ClientFrom] and [LoggerFrom] work with the call's context.
func (w *Worker) OnFinalFailure(report func(context.Context, FinalFailure)) {
	handlers.Of(w).Configure(func() error {
		if report == nil {
			return errors.New("OnFinalFailure: the function is nil")
		}
		hooksOf(w.Client()).OnFinalFailure(func(ctx context.Context, failure core.FinalFailure) { report(ctx, FinalFailure(failure)) })
		return nil
	})
}

// NewJob is a job that nothing has stored yet. A workflow step and a run-time schedule have no ID.
type NewJob struct {
	// Middleware may replace the job's Payload and change its Meta.
	*Job
	// Queue is the name of the queue, or with a config file that of the process.
	Queue string
}

// PublishFunc stores new jobs.
type PublishFunc func(ctx context.Context, jobs []NewJob) error

// PublishMiddleware wraps the storing of new jobs. It may change the payload and the meta of
// the jobs. It then calls next once with the same jobs, or returns an error to refuse them all. Once it has
// called next, the publisher gets the result of that call.
type PublishMiddleware func(next PublishFunc) PublishFunc

func hostMiddlewareOf(middleware PublishMiddleware) host.PublishMiddleware {
	return func(next host.PublishFunc) host.PublishFunc {
		publish := middleware(func(ctx context.Context, jobs []NewJob) error {
			return next(ctx, convertAll(jobs, func(j NewJob) host.NewJob { return host.NewJob(j) }))
		})
		return func(ctx context.Context, jobs []host.NewJob) error {
			return publish(ctx, convertAll(jobs, func(j host.NewJob) NewJob { return NewJob(j) }))
		}
	}
}

// Use wraps the creation of every job in middleware. The first is outermost. On the client of a worker,
// it also covers the jobs of that worker's handlers and schedules. Call it during setup: it is not safe
// for concurrent use, and panics once a job has been published.
//
// The middleware sees a job once, before anything stores it. So it sees a workflow's steps when they
// are submitted or added, and a run-time schedule when it is saved. It sees no retry and no replay.
func (c *Client) Use(middleware ...PublishMiddleware) {
	hooksOf(c).UseForPublishing(convertAll(middleware, hostMiddlewareOf)...)
}

func hooksOf(c *Client) *host.Hooks {
	if c.commandHooks != nil {
		return c.commandHooks.(*host.Hooks)
	}
	service, err := wiring.ServiceOf(c)
	if err != nil { // Every call reports this error, so no hook can run.
		return new(host.Hooks)
	}
	return service.Hooks
}
