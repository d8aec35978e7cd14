package host

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/processes"
)

type (
	loggerKey    struct{}
	processKey   struct{}
	failedJobKey struct{}
)

// WithLogger returns a context in which LoggerFrom finds the program's logger.
func (s *Settings) WithLogger(ctx context.Context) context.Context {
	return context.WithValue(ctx, loggerKey{}, s.logger)
}

// LoggerFrom returns the program's logger with the attributes of the job in ctx, if there is one.
func LoggerFrom(ctx context.Context) *slog.Logger {
	logger, _ := ctx.Value(loggerKey{}).(*slog.Logger)
	logger = cmp.Or(logger, slog.Default())
	var attributes []any
	process, known := ctx.Value(processKey{}).(string)
	if known {
		attributes = append(attributes, "process", process)
	}
	failed, _ := ctx.Value(failedJobKey{}).(*core.Job)
	job := cmp.Or(failed, core.JobFrom(ctx))
	if job != nil {
		attributes = append(attributes, "jobId", job.ID, "jobType", job.Type, "attempt", job.Attempt)
	}
	return logger.With(attributes...)
}

func (r *Runner) handlerContext(ctx context.Context) context.Context {
	for _, a := range r.features.list {
		if a.Context != nil {
			ctx = a.Context(ctx)
		}
	}
	return ctx
}

// extension gives a process the program's context and hooks. It must be the first, because it replaces
// the engine's empty context, and because no feature may see a new job before the middleware.
func (h *Host) extension(spec processes.Spec) core.Extension {
	r := h.runner
	values := context.Background()
	if h.opts.Values != nil {
		values = context.WithoutCancel(h.opts.Values)
	}
	values = context.WithValue(r.handlerContext(values), processKey{}, spec.Name)
	stopping := make(chan struct{})
	return core.Extension{
		Context:  func(context.Context) context.Context { return values },
		Publish:  r.publishers.interceptor(spec.Name),
		Report:   r.hooks.failureReporter(values, stopping),
		Stopping: func() { close(stopping) },
	}
}
