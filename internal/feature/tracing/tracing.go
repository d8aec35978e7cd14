// Package tracing creates OpenTelemetry spans for publishing and processing jobs, and
// propagates their context in meta.traceparent. It uses the OpenTelemetry API only.
package tracing

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/messaging"
)

const (
	scope          = "github.com/goconsumer/consumer"
	traceparentKey = "traceparent"
	tracestateKey  = "tracestate"
)

// Extension returns the hooks that trace the jobs of one process.
func Extension(provider trace.TracerProvider, to Destination) core.Extension {
	t := &tracer{provider.Tracer(scope), to}
	return core.Extension{Publish: t.publish, Middleware: t.process}
}

// Inject stores the span context of ctx in a job that has none.
func Inject(ctx context.Context, job *core.Job) {
	if trace.SpanContextFromContext(ctx).IsValid() && !extract(job).IsValid() {
		propagation.TraceContext{}.Inject(ctx, carrier{&job.Meta})
	}
}

func extract(job *core.Job) trace.SpanContext {
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier{&job.Meta}))
}

type tracer struct {
	trace.Tracer
	to Destination
}

// publish gives each job a producer span. A job that already has a context, for example one
// from the outbox, stays in its trace.
func (t *tracer) publish(next core.PublishFunc) core.PublishFunc {
	name, kind := "send "+t.to.Name, trace.WithSpanKind(trace.SpanKindProducer)
	shared := trace.WithAttributes(t.to.attributes("send")...)
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		spans := make([]trace.Span, len(jobs))
		for i, out := range jobs {
			spanCtx := ctx
			if origin := extract(out.Job); origin.IsValid() {
				spanCtx = trace.ContextWithSpanContext(ctx, origin)
			}
			spanCtx, spans[i] = t.Start(spanCtx, name, kind, shared, t.to.forSampler(out.Job, messaging.Message{}))
			Inject(spanCtx, out.Job)
		}
		errs := next(ctx, jobs)
		for i, span := range spans {
			if span.IsRecording() {
				describe(span, jobs[i].Job, messaging.Message{})
			}
			if errs != nil && errs[i] != nil {
				fail(span, "not_confirmed", errs[i].Error())
			}
			span.End()
		}
		return errs
	}
}

// process gives each attempt a consumer span. Retries keep the job's meta, so all attempts
// are children of the same producer span.
func (t *tracer) process(next core.Handler) core.Handler {
	name, kind := "process "+t.to.Name, trace.WithSpanKind(trace.SpanKindConsumer)
	shared := trace.WithAttributes(t.to.attributes("process")...)
	skipUnsampled := followsParent()
	return func(ctx context.Context, job *core.Job) error {
		adoptHeaders(core.HeadersFrom(ctx), job)
		if traceparent := unsampledParent(job); traceparent != nil && skipUnsampled {
			return next(&unsampledContext{Context: ctx, traceparent: traceparent}, job)
		}
		parent := propagation.TraceContext{}.Extract(ctx, carrier{&job.Meta})
		if parent == ctx { // looking for a span in the engine's context is expensive
			parent = trace.ContextWithSpan(ctx, trace.SpanFromContext(context.Background()))
		}
		message := t.to.message(core.DeliveryFrom(ctx))
		ctx, span := t.Start(parent, name, kind, shared, t.to.forSampler(job, message))
		if !span.IsRecording() {
			return next(ctx, job)
		}
		describe(span, job, message)
		span.AddLink(trace.LinkFromContext(parent))
		// job is the handler's own copy. Handlers in other languages continue the trace from it.
		propagation.TraceContext{}.Inject(ctx, carrier{&job.Meta})
		err := errPanic
		defer func() { end(ctx, span, err) }()
		err = next(ctx, job)
		return err
	}
}

var errPanic = errors.New("the handler panicked")

func end(ctx context.Context, span trace.Span, err error) {
	defer span.End()
	status := core.ResultOf(err).Status
	result, failed := strings.ToLower(status.String()), status == core.StatusRetry || status == core.StatusFail
	cause := context.Cause(ctx)
	if failed {
		switch {
		case errors.Is(err, errPanic):
			result = "panic"
		case errors.Is(cause, jobrun.ErrTimedOut):
			result = "timeout"
		case errors.Is(cause, jobrun.ErrCancelled), errors.Is(cause, core.ErrStopping):
			result, failed = "cancelled", false
		}
	}
	span.SetAttributes(attribute.String("consumer.job.result", result))
	if failed {
		fail(span, result, err.Error())
	}
}

func fail(span trace.Span, errorType, message string) {
	span.SetAttributes(attribute.String("error.type", errorType))
	span.SetStatus(codes.Error, text(mask.URL(message)))
}

// text makes user text safe to export: one invalid UTF-8 string would fail a whole batch.
func text(s string) string { return errtext.Cut(s, 1024) }

// carrier adapts a job's meta to propagation.TextMapCarrier.
type carrier struct{ meta *core.Meta }

func (c carrier) Get(key string) string {
	if !bytes.Contains(c.meta.JSON(), []byte(key)) { // cheaper than parsing
		return ""
	}
	return c.meta.String(key)
}

func (c carrier) Set(key, value string) { _ = c.meta.Set(key, value) } // a string always encodes

func (c carrier) Keys() []string { return []string{traceparentKey, tracestateKey} }
