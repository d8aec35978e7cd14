package host

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/processes"
)

type (
	serviceKey   struct{}
	processKey   struct{}
	failedJobKey struct{}
)

// Context returns a context from which FromContext returns s.
func (s *Service) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, serviceKey{}, s)
}

// FromContext returns the Service whose Host runs the calling handler, or nil.
func FromContext(ctx context.Context) *Service {
	s, _ := ctx.Value(serviceKey{}).(*Service)
	return s
}

// LoggerFrom returns the program's logger with the attributes of the job in ctx, if there is one.
func LoggerFrom(ctx context.Context) *slog.Logger {
	logger := slog.Default()
	s := FromContext(ctx)
	if s != nil {
		logger = s.Logger()
	}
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

// extension gives a process the program's context and hooks. It must be the first, because it replaces
// the engine's empty context, and because no feature may see a new job before the middleware.
func (h *Host) extension(spec processes.Spec) core.Extension {
	s := h.service
	values := context.Background()
	if h.opts.Values != nil {
		values = context.WithoutCancel(h.opts.Values)
	}
	values = context.WithValue(s.Context(values), processKey{}, spec.Name)
	stopping := make(chan struct{})
	return core.Extension{
		Context:  func(context.Context) context.Context { return values },
		Publish:  s.interceptor(spec.Name),
		Report:   s.opts.hooks.failureReporter(values, stopping),
		Stopping: func() { close(stopping) },
	}
}
